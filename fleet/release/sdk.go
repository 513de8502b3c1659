package main

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/barrage-im/barrage/fleet/release/pack"
)

// packSDK returns the npm package in dir with the given version. npm chooses its files.
// They are packed again, because npm's own bytes depend on the umask and on Node's zlib.
func packSDK(ctx context.Context, dir, version string, modified time.Time) ([]byte, error) {
	for _, args := range [][]string{
		{"pkg", "set", "version=" + version},
		{"run", "prepare", "--if-present"},
		{"pkg", "delete", "scripts"}, // they need the clone, and npm warns about them at every installation
		{"pack", "--pack-destination=."},
	} {
		if _, err := command(ctx, dir, "npm", args...); err != nil {
			return nil, err
		}
	}

	files, err := readArchive(filepath.Join(dir, "barrage-im-client-"+version+".tgz"))
	if err != nil {
		return nil, fmt.Errorf("read the result of npm pack: %w", err)
	}

	for i := range files {
		files[i].Mode = 0o644 // the package has no programs
	}
	slices.SortFunc(files, func(a, b pack.File) int { return cmp.Compare(a.Name, b.Name) })
	return pack.TarGz(modified, files...)
}

// readArchive returns the files of a .tar.gz.
func readArchive(path string) ([]pack.File, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	unzipped, err := gzip.NewReader(file)
	if err != nil {
		return nil, err
	}

	var files []pack.File
	archive := tar.NewReader(unzipped)
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files, nil
		}
		if err != nil {
			return nil, err
		}

		content, err := io.ReadAll(archive)
		if err != nil {
			return nil, err
		}
		files = append(files, pack.File{Name: header.Name, Mode: header.Mode, Content: content})
	}
}
