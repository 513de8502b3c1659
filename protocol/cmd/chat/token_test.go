package chat

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestMissingTokenFileEndsCommand(t *testing.T) {
	path := filepath.Join(t.TempDir(), "none")
	err := Command().Run(t.Context(), []string{"--server", "tcp://127.0.0.1:1", "--plain", "--token-file", path}, io.Discard, io.Discard)
	if !errors.Is(err, os.ErrNotExist) || !strings.Contains(err.Error(), path) {
		t.Errorf("got %v", err)
	}
}
