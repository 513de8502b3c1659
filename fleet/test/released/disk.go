package released

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"testing"
)

var shardNumber = regexp.MustCompile(`shard-\d+`)

// disk lists the files that "barrage dev", "serve", "cert" and "filter key" write, each into a folder
// with the command's name.
func (p Program) disk(t *testing.T) (lines []string) {
	dir := t.TempDir()
	p.dev(t, filepath.Join(dir, "dev"))
	p.serve(t, filepath.Join(dir, "serve"))
	p.certificates(t, filepath.Join(dir, "cert"), "core")
	p.must(t, "filter", "key", "--out", filepath.Join(dir, "filter"))

	check(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." || entry.Name() == "CLOCK" { // not every system has that file: see source.txt
			return err
		}
		lines = append(lines, shardNumber.ReplaceAllString(name, "shard-N"))
		if base := path.Base(name); entry.IsDir() && (base == "state" || base == "log") {
			return fs.SkipDir // Pebble and raft-wal name their own files
		}
		return nil
	}))
	return lines
}

// certificates makes a CA in dir, and for each role a folder with a certificate.
// The role is also the name of the folder and of the process.
func (p Program) certificates(t *testing.T, dir string, roles ...string) {
	t.Helper()
	p.must(t, "cert", "init", "--dir", dir, "--cluster", "released")
	for _, role := range roles {
		p.must(t, "cert", "issue", "--dir", dir, "--role", role, "--name", role, "--out", filepath.Join(dir, role))
	}
}
