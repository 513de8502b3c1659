package frozen

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

var (
	freezeVersion = flag.String("freeze", "", "first add the data of this release to testdata")
	freezeBinary  = flag.String("binary", "", "with -freeze: the absolute path of the release's barrage")
)

// freeze runs a release's dev server, fills it, and saves its data in the new folder out.
func freeze(t *testing.T, binary, out string) {
	check(t, os.Mkdir(out, 0o755))
	dir := t.TempDir()
	operator, data := filepath.Join(dir, "operator"), filepath.Join(dir, "local", "core")

	c, server := startRelease(t, binary, dir)
	populate(c, operator)
	populateLevel4(c)
	populateLevel5(c)
	check(t, server.Process.Signal(os.Interrupt))
	check(t, server.Wait())

	c, server = startRelease(t, binary, dir)
	populateTail(c)
	r := report{Responses: map[string]any{}}
	for _, query := range queries() {
		r.Responses[query] = c.query(query)
	}
	c.run("core backup --out", filepath.Join(out, "all.backup"))
	check(t, server.Process.Kill())
	_ = server.Wait() // reports the signal
	r.Time = time.Now().UTC()

	removeClock(t, data)
	writeZip(t, data, filepath.Join(out, "data.zip"))
	key, err := os.ReadFile(filepath.Join(operator, "filter.pub"))
	check(t, err)
	text, err := json.MarshalIndent(r, "", "\t")
	check(t, err)
	for name, content := range map[string][]byte{"filter.pub": key, "report.json": append(text, '\n')} {
		check(t, os.WriteFile(filepath.Join(out, name), content, 0o644))
	}
}

// removeClock removes the file that identifies the boot of this machine. It means nothing on another one.
func removeClock(t *testing.T, data string) {
	check(t, os.RemoveAll(filepath.Join(data, "CLOCK")))
}

func writeZip(t *testing.T, dir, path string) {
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	check(t, w.AddFS(os.DirFS(dir)))
	check(t, w.Close())
	check(t, os.WriteFile(path, archive.Bytes(), 0o644))
}

// unzip returns a new folder with the files of an archive.
func unzip(t *testing.T, path string) string {
	archive, err := zip.OpenReader(path)
	check(t, err)
	defer archive.Close()

	dir := t.TempDir()
	check(t, os.CopyFS(dir, archive))
	return dir
}

// startRelease starts "barrage dev" on dir, and returns a back end's client that uses the same binary.
func startRelease(t *testing.T, binary, dir string) (client, *exec.Cmd) {
	server := exec.CommandContext(t.Context(), binary, "dev", "--data", dir, "--http", anyPort, "--tcp", anyPort, "-o", "json")
	server.Stderr = t.Output()
	stdout, err := server.StdoutPipe()
	check(t, err)
	check(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() }) // after a failure, the context has killed it
	var greeting struct{ URL, Server, TLS string }
	check(t, json.NewDecoder(stdout).Decode(&greeting))

	c := executable(t, binary, "BARRAGE_CORE_SERVER="+greeting.Server, "BARRAGE_OPERATOR_TLS="+greeting.TLS).client(t)
	c.edge = strings.TrimSuffix(greeting.URL, "/")
	c.tokenKey = filepath.Join(dir, "visitors", "token.key")
	return c.backEnd(), server
}
