//go:build !linux

package overload

import (
	"io"
	"os"
)

// newWakeup returns the ends of a pipe for single bytes.
func newWakeup() (io.ReadCloser, io.WriteCloser, error) { return os.Pipe() }
