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

	// This file identifies the boot of this machine, and means nothing on another one.
	check(t, os.RemoveAll(filepath.Join(data, "CLOCK")))
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	check(t, w.AddFS(os.DirFS(data)))
	check(t, w.Close())
	key, err := os.ReadFile(filepath.Join(operator, "filter.pub"))
	check(t, err)
	text, err := json.MarshalIndent(r, "", "\t")
	check(t, err)
	for name, content := range map[string][]byte{"data.zip": archive.Bytes(), "filter.pub": key, "report.json": append(text, '\n')} {
		check(t, os.WriteFile(filepath.Join(out, name), content, 0o644))
	}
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

	c := client{t: t, edge: strings.TrimSuffix(greeting.URL, "/"), tokenKey: filepath.Join(dir, "visitors", "token.key")}
	c.barrage = func(args ...string) ([]byte, error) {
		command := exec.CommandContext(t.Context(), binary, args...)
		command.Env = []string{"BARRAGE_CORE_SERVER=" + greeting.Server, "BARRAGE_OPERATOR_TLS=" + greeting.TLS}
		command.Stderr = t.Output()
		return command.Output()
	}
	return c.backEnd(), server
}
