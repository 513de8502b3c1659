package main

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/barrage-im/barrage/fleet/release/pack"
)

// mavenFolder is the one folder in the archive of the Maven repository.
const mavenFolder = "barrage-maven"

// packMaven compiles the Kotlin SDK in dir, and returns an archive of a Maven repository that has it with the given version.
func packMaven(ctx context.Context, dir, version string, modified time.Time) ([]byte, error) {
	if _, err := command(ctx, dir, "bash", "./build.sh", "maven", version, mavenFolder); err != nil {
		return nil, err
	}

	// WalkDir visits files in the order of their names.
	var files []pack.File
	err := fs.WalkDir(os.DirFS(dir), mavenFolder, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}

		content, err := os.ReadFile(filepath.Join(dir, path))
		files = append(files, pack.File{Name: path, Mode: 0o644, Content: content})
		return err
	})
	if err != nil {
		return nil, err
	}
	return pack.TarGz(modified, files...)
}
