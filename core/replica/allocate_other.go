//go:build !linux

package replica

import (
	"crypto/rand"
	"io"
	"os"
)

// allocate makes the file take size bytes of the disk. The bytes are random, because a file system may not store zeros.
func allocate(f *os.File, size int64) error {
	have, err := f.Seek(0, io.SeekEnd)
	if err == nil && have < size {
		_, err = io.CopyN(f, rand.Reader, size-have)
	}
	return err
}
