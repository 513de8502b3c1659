// Package tempfile writes the files that tests pass to the code under test, such as keys and configurations.
package tempfile

import (
	"os"
	"path/filepath"
	"testing"
)

// Write writes a file into a new directory that is deleted with the test, and returns its path.
func Write[T string | []byte](t testing.TB, name string, content T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
