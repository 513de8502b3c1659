// Package durable replaces files in one step: after a crash or a power failure a file has
// its old content or its new content, and no reader ever sees a part of it.
package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Suffix marks a file that is being written. Its name is the target's name, then Suffix,
// then the process id. A crash can leave such a file behind; the next write by a process
// with the same id replaces it.
const Suffix = ".new"

// Write replaces the file at path with the parts, and returns when that is on disk. If
// it fails, the file is as it was, unless only the final sync of the directory failed.
// Different processes may write the same file.
func Write(path string, mode fs.FileMode, parts ...[]byte) error {
	tempPath := fmt.Sprint(path, Suffix, os.Getpid())
	f, err := os.OpenFile(tempPath, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, mode)
	if err != nil {
		return err
	}

	for _, b := range parts {
		if err == nil {
			_, err = f.Write(b)
		}
	}
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())

	if err == nil {
		err = os.Rename(tempPath, path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(tempPath))
	}

	return SyncDir(filepath.Dir(path))
}

// SyncDir makes the names in a directory durable, after files were created, renamed or
// removed.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
