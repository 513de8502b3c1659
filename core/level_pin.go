package core

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
)

// maxLevelPinBytes bounds how much of the file is read, in bytes: it should be one line of text.
const maxLevelPinBytes = 256

// levelPinReason returns the text of the file level_hold: the reason why the level of the cluster must not rise, or ""
// if it may. A file that cannot be read pins the level, because operators may still need to go back to the old version.
func levelPinReason(name string) string {
	if name == "" {
		return ""
	}
	f, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	var b []byte
	if err == nil {
		b, err = io.ReadAll(io.LimitReader(f, maxLevelPinBytes))
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		return fmt.Sprintf("cannot read whether the level is pinned: %v", err)
	}
	return strings.ToValidUTF8(strings.TrimSpace(string(b)), "")
}
