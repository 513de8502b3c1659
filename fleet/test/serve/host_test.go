package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
)

// A host is a machine on loopback, without TLS for clients.
type host struct {
	*rig.Process
	t               *testing.T
	dir, http, core string
	flags           []string
}

func newHost(t *testing.T, name string, flags ...string) *host {
	h, ops := &host{t: t, dir: filepath.Join(t.TempDir(), "data"), http: rig.FreeAddress(t), core: rig.FreeAddress(t)}, rig.FreeAddress(t)
	h.flags = append([]string{
		"serve", "--domain", name, "--tls", "proxy", "--drain", "1s",
		"--listen-http", h.http, "--core-listen", h.core, "--console-listen", rig.FreeAddress(t), "--ops-listen", ops,
	}, flags...)
	h.Process = rig.NewProcess(t, name, rig.Binary(t), ops)
	h.Env = []string{"BARRAGE_DATA=" + h.dir, "BARRAGE_CONTEXTS_FILE=" + h.dir + ".contexts"}
	return h
}

// with sets further flags for the next start.
func (h *host) with(flags ...string) *rig.Process {
	h.Args = append(h.flags[:len(h.flags):len(h.flags)], flags...)
	return h.Process
}

func (h *host) start(flags ...string) *host {
	h.t.Helper()
	rig.Launch(h.t, h.with(flags...))
	return h
}

// refuses checks that a start ends with an exit code and a text.
func (h *host) refuses(code int, text string, flags ...string) {
	h.t.Helper()
	_, err := h.try(h.with(flags...).Args...)
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != code || !strings.Contains(err.Error(), text) {
		h.t.Fatalf("got %v, want exit code %d and %q", err, code, text)
	}
}

// try runs a command on the machine.
func (h *host) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(h.t.Context(), rig.CommandTimeout)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, h.Program, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), h.Env...), &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

func (h *host) run(args ...string) string {
	h.t.Helper()
	out, err := h.try(args...)
	if err != nil {
		h.t.Fatal(args, err)
	}
	return out
}

// await repeats f until its result has a text.
func (h *host) await(text string, f func() (string, error)) {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(h.t.Context(), rig.Timeout)
	defer cancel()
	rig.Eventually(h.t, ctx, text, func() error {
		out, err := f()
		if err == nil && !strings.Contains(out, text) {
			return errors.New(out)
		}
		return err
	})
}

func (h *host) prints(text string, args ...string) {
	h.t.Helper()
	h.await(text, func() (string, error) { return h.try(args...) })
}

// warns repeats a command until its diagnostics or its output have a text.
func (h *host) warns(text string, args ...string) {
	h.t.Helper()
	h.await(text, func() (string, error) {
		ctx, cancel := context.WithTimeout(h.t.Context(), rig.CommandTimeout)
		defer cancel()

		cmd := exec.CommandContext(ctx, h.Program, args...)
		cmd.Env = append(os.Environ(), h.Env...)
		out, err := cmd.CombinedOutput()
		return string(out), err
	})
}

func (h *host) userToken() string {
	return h.run("token", "sign", "--user", "ann", "--room", "*=member")
}

// publish sends a message to the server API, until the status or the body of the response has a text.
func (h *host) publish(token, message, want string) {
	h.t.Helper()
	h.await(want, func() (string, error) { return h.post(token, message) })
}

// post sends a message to the server API once, and returns the status and the body of the response.
func (h *host) post(token, message string) (string, error) {
	body := fmt.Sprintf(`{"text":%q,"key":%[1]q}`, message)
	req, _ := http.NewRequestWithContext(h.t.Context(), http.MethodPost, "http://"+h.http+"/v1/rooms/lobby/messages", strings.NewReader(body))
	req.Header.Set("Authorization", "Bearer "+token)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	return res.Status + " " + string(text), err
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
