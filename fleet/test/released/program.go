package released

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
)

// anyPort lets the system choose a free port.
const anyPort = "127.0.0.1:0"

// run returns all that a command prints, whether it succeeds or not.
func (p Program) run(t *testing.T, args ...string) string {
	var b bytes.Buffer
	p.Root.Main(t.Context(), args, &b, &b)
	return b.String()
}

// must runs a command that has to succeed, and returns its standard output.
func (p Program) must(t *testing.T, args ...string) string {
	t.Helper()
	var stdout bytes.Buffer
	if code := p.Root.Main(t.Context(), args, &stdout, t.Output()); code != 0 {
		t.Fatalf("barrage %s: exit code %d\n%s", strings.Join(args, " "), code, &stdout)
	}
	return stdout.String()
}

// start runs a process until the test ends. It returns the output up to the first line that
// matches ready.
func (p Program) start(t *testing.T, ready *regexp.Regexp, args ...string) (output string) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	r, w := io.Pipe()
	var running sync.WaitGroup
	t.Cleanup(func() { stop(); running.Wait() })
	running.Go(func() {
		p.Root.Main(ctx, args, w, w)
		_ = w.Close() // closing a pipe cannot fail
	})

	for lines := bufio.NewScanner(r); lines.Scan(); {
		output += lines.Text() + "\n"
		if ready.MatchString(lines.Text()) {
			running.Go(func() { _, _ = io.Copy(io.Discard, r) })
			return output
		}
	}
	t.Fatalf("barrage %s has ended:\n%s", strings.Join(args, " "), output)
	return ""
}

var (
	localAddress = regexp.MustCompile(`127\.0\.0\.1:\d+`)
	localURL     = regexp.MustCompile("http://" + localAddress.String())
)

// dev starts "barrage dev", and returns its greeting. The first URL in it is that of the page.
func (p Program) dev(t *testing.T, data string) string {
	t.Helper()
	return p.start(t, regexp.MustCompile("Ctrl-C"), "dev", "--data", data, "--http", anyPort, "--tcp", anyPort, "--quic", anyPort)
}

// serve starts "barrage serve" as the first machine of a cluster.
func (p Program) serve(t *testing.T, data string) {
	t.Helper()
	p.start(t, regexp.MustCompile("Barrage serves"), "serve", "--data", data, "--domain", "localhost", "--tls", "proxy",
		"--core-listen", rig.FreeAddress(t), "--core-heartbeat", "200ms", "--storage-ballast", "0",
		"--listen-http", anyPort, "--console-listen", anyPort, "--ops-listen", anyPort)
}

// request sends a request without a body. It copies the response to a buffer, if there is one.
func request(t *testing.T, method, url string, response *bytes.Buffer) (status int) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	check(t, err)
	req.Close = true

	res, err := http.DefaultClient.Do(req)
	check(t, err)
	defer func() { _ = res.Body.Close() }()
	if response != nil {
		_, err = response.ReadFrom(res.Body)
		check(t, err)
	}
	return res.StatusCode
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
