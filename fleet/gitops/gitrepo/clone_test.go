package gitrepo_test

import (
	"bytes"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/cgi"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func contentOf(file string) string { return string(must(os.ReadFile(file))) }

// overHTTPS serves a repository with git's own server.
func overHTTPS(t *testing.T, bare string) gitrepo.Options {
	t.Helper()
	backend := &cgi.Handler{Path: need.Program(t, "git"), Args: []string{"http-backend"}, Env: []string{"GIT_PROJECT_ROOT=" + filepath.Dir(bare), "GIT_HTTP_EXPORT_ALL=1", "REMOTE_USER=bot"}}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "bot" && user != "x-access-token" || password != "secret" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		body, _ := io.ReadAll(r.Body) // CGI has no chunks
		r.Body, r.ContentLength, r.TransferEncoding = io.NopCloser(bytes.NewReader(body)), int64(len(body)), nil
		backend.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	dir := t.TempDir()
	gittest.Write(t, dir, "username", "bot")
	gittest.Write(t, dir, "password", "secret\n")
	gittest.Write(t, dir, "ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	return gitrepo.Options{URL: server.URL + "/" + filepath.Base(bare), Credentials: dir}
}

// overSSH serves a repository to the owner of one key.
func overSSH(t *testing.T, bare string) gitrepo.Options {
	t.Helper()
	identity := contentOf(gittest.Key(t))
	key := must(ssh.ParsePrivateKey([]byte(identity)))
	config := &ssh.ServerConfig{PublicKeyCallback: func(_ ssh.ConnMetadata, offered ssh.PublicKey) (*ssh.Permissions, error) {
		if !bytes.Equal(offered.Marshal(), key.PublicKey().Marshal()) {
			return nil, errors.New("another key")
		}
		return &ssh.Permissions{}, nil
	}}
	config.AddHostKey(key)
	listener := must(new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	serve := func(conn net.Conn) {
		_, sessions, others, err := ssh.NewServerConn(conn, config)
		if err != nil {
			return
		}
		go ssh.DiscardRequests(others)
		for session := range sessions {
			channel, requests, _ := session.Accept()
			request := <-requests
			_ = request.Reply(true, nil)
			cmd := exec.CommandContext(t.Context(), "git", "upload-pack", bare)
			if bytes.Contains(request.Payload, []byte("receive-pack")) {
				cmd.Args[1] = "receive-pack"
			}
			stdin := must(cmd.StdinPipe())
			go func() { _, _ = io.Copy(stdin, channel); stdin.Close() }()
			cmd.Stdout = channel
			_ = cmd.Run()
			channel.Close()
		}
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go serve(conn)
		}
	}()
	dir, address := t.TempDir(), listener.Addr().String()
	gittest.Write(t, dir, "identity", identity)
	gittest.Write(t, dir, "known_hosts", knownhosts.Line([]string{address}, key.PublicKey()))
	return gitrepo.Options{URL: "ssh://git@" + address + bare, Credentials: dir}
}

func TestBackendsAgreeWithGit(t *testing.T) {
	need.Tier(t, need.Slow)
	local := func(_ *testing.T, bare string) gitrepo.Options { return gitrepo.Options{URL: bare} }
	for name, serve := range map[string]func(*testing.T, string) gitrepo.Options{"program": local, "https": overHTTPS, "ssh": overSSH} {
		t.Run(name, func(t *testing.T) {
			bare, work := gittest.New(t)
			gittest.Write(t, work, "old/file", "1")
			gittest.Push(t, work, "first")
			o := serve(t, bare)
			o.Dir, o.Sign = t.TempDir(), gittest.Key(t)
			c := must(gitrepo.Open(o))
			fetch := func() string { return must(c.Fetch(t.Context(), "main")) }
			push := func(parent string) error {
				d := c.Draft(parent)
				d.Remove("old/file")
				d.Write("a/b", []byte(parent))
				d.Write("a.yaml", nil) // Git sorts it before the folder
				return c.Push(t.Context(), must(d.Commit(t.Context(), "ours\n")), "main")
			}
			stale := fetch()
			gittest.Write(t, work, "theirs", "2")
			gittest.Push(t, work, "second")
			if err := push(stale); !errors.Is(err, gitrepo.ErrConflict) {
				t.Errorf("on an old commit: %v", err)
			}
			if err := push(fetch()); err != nil {
				t.Fatal(err)
			}
			gittest.Git(t, bare, "fsck", "--strict")
			gittest.Git(t, bare, "-c", "gpg.ssh.allowedSignersFile="+gittest.Write(t, work, "allowed", "* "+contentOf(o.Sign+".pub")), "verify-commit", "main")
			if got := gittest.Git(t, bare, "ls-tree", "-rt", "--name-only", "main"); got != "a.yaml\na\na/b\ntheirs" {
				t.Errorf("files: %q", got)
			}
			gittest.RefusePushes(t, bare)
			if err := push(fetch()); !errors.Is(err, gitrepo.ErrRefused) || !strings.Contains(err.Error(), "commits must be signed") {
				t.Errorf("a hook: %v", err)
			}
			gittest.Git(t, bare, "update-ref", "refs/heads/main", stale)
			if got := fetch(); got != stale {
				t.Errorf("after a forced push: %s", got)
			}
			if _, err := c.Fetch(t.Context(), "mian"); !errors.Is(err, gitrepo.ErrNoBranch) || !strings.Contains(err.Error(), "mian") {
				t.Errorf("a typo: %v", err)
			}
			gittest.Git(t, bare, "branch", "team/trunk", "main")
			for head, want := range map[string]string{"team/trunk": "team/trunk", "unborn": ""} {
				gittest.Git(t, bare, "symbolic-ref", "HEAD", "refs/heads/"+head)
				if got, err := c.DefaultBranch(t.Context()); got != want || err != nil {
					t.Errorf("with HEAD at %s: got the default branch %q and the error %v, want %q", head, got, err, want)
				}
			}
			if o.Credentials != "" {
				gittest.Write(t, o.Credentials, "username", "stranger")
				gittest.Write(t, o.Credentials, "known_hosts", "* "+contentOf(o.Sign+".pub"))
				if _, err := c.Fetch(t.Context(), "main"); !errors.Is(err, gitrepo.ErrUnreachable) {
					t.Errorf("another user or host key: %v", err)
				}
			}
		})
	}
}
