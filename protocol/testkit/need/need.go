// Package need skips a test whose tier is not selected, or that this machine cannot run, and
// says why. make lists the second kind at the end, and in CI they are failures.
package need

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Program returns the path of the first of the named programs that is in PATH. Without
// any, it skips the test.
func Program(t testing.TB, name string, otherNames ...string) string {
	t.Helper()
	for _, n := range append([]string{name}, otherNames...) {
		if path, err := exec.LookPath(n); err == nil {
			return path
		}
	}
	// go test would reuse the skip after the program was installed. It runs a test again if
	// a variable has changed that the test has read, and make sets this one.
	_ = os.Getenv("BARRAGE_PROGRAMS")
	t.Skipf("needs the program %s, which is not in PATH", name)
	return ""
}

// Root skips the test unless it runs as root. The reason continues "needs root", for
// example "to mount a file system".
func Root(t testing.TB, reason string) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root " + reason)
	}
}

// NPM skips the test unless the npm packages of a folder are installed.
func NPM(t testing.TB, dir string) {
	t.Helper()
	if _, err := os.Stat(filepath.Join(dir, "node_modules", ".package-lock.json")); err != nil {
		t.Skipf("needs the npm packages in %s; run the test through make, which installs them", dir)
	}
}
