package cert_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/cmd/cert"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/guide"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// TestMain lets shell scripts run this program as "barrage cert".
func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != "cert" {
		m.Run()
		return
	}
	if err := cert.Command().Run(context.Background(), os.Args[2:], os.Stdout, os.Stderr); err != nil {
		panic(err)
	}
}

func shell(t *testing.T, dir, script string) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", `barrage() { "$SELF" "$@"; }`+"\n"+script)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "SELF="+self)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

// greet serves as a core node that sends one byte to everyone whom it accepts.
func greet(t *testing.T, creds *pki.Credentials) (address string) {
	t.Helper()
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(func() { _ = ln.Close(); serving.Wait() })
	serving.Go(func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			secure := tls.Server(conn, creds.ServerConfig())
			_, _ = secure.Write([]byte{1}) // the client reports a failure
			_ = secure.Close()
		}
	})
	return ln.Addr().String()
}

func connect(ctx context.Context, cfg *tls.Config, address string) error {
	conn, err := (&tls.Dialer{Config: cfg}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	_, err = io.ReadFull(conn, make([]byte, 1))
	return err
}

// The commands of the runbook run while every process keeps opening connections to every
// core node. None of them may fail.
func TestRunbookRotatesCAWithoutDowntime(t *testing.T) {
	need.Tier(t, need.Slow)
	need.Program(t, "sh")
	steps := guide.Read(t, "../../../docs/runbooks/replace-authority.md").Under("With separate processes").In("sh")
	if len(steps) != 3 {
		t.Fatalf("the runbook has %d steps", len(steps))
	}
	dir := t.TempDir()
	shell(t, dir, `barrage cert init --dir pki --cluster prod
		for n in c1 c2 c3; do barrage cert issue --dir pki --role core --name $n --out pki/$n; done
		for n in e1 e2; do barrage cert issue --dir pki --role edge --name $n --out pki/$n; done
		barrage cert issue --dir pki --role operator --name ann --out operator
		barrage cert issue --dir pki --role operator --name old --out old`)
	load := func(name string) *pki.Credentials {
		creds, err := pki.Load(filepath.Join(dir, name), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		return creds
	}
	var (
		processes []*pki.Credentials
		nodes     []string
	)
	for _, name := range []string{"pki/c1", "pki/c2", "pki/c3", "pki/e1", "pki/e2", "operator"} {
		creds := load(name)
		processes = append(processes, creds)
		if creds.Identity().Role == pki.Core {
			nodes = append(nodes, greet(t, creds))
		}
	}

	ctx, stop := context.WithCancel(t.Context())
	var (
		connecting sync.WaitGroup
		rounds     atomic.Int64
	)
	defer connecting.Wait()
	defer stop()
	connecting.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			for _, creds := range processes {
				for i, node := range nodes {
					if err := connect(ctx, creds.ClientConfig(pki.Core), node); err != nil && ctx.Err() == nil {
						t.Errorf("%s to c%d: %v", creds.Identity(), i+1, err)
					}
				}
			}
			rounds.Add(1)
		}
	})
	for i, step := range steps {
		shell(t, dir, step.Code)
		before := rounds.Load()
		await.True(t, fmt.Sprint("all have connected after step ", i+1), func() bool { return rounds.Load() > before+1 })
	}

	// Both trust the new CA, so only their own certificates differ.
	shell(t, dir, "cat pki/ca.crt >> old/ca.crt; barrage cert issue --dir pki --role operator --name new")
	for _, node := range nodes {
		if err := connect(ctx, load("old").ClientConfig(pki.Core), node); err == nil {
			t.Error("a certificate of the old authority is still accepted")
		}
		if err := connect(ctx, load("new").ClientConfig(pki.Core), node); err != nil {
			t.Errorf("a certificate that was issued afterwards: %v", err)
		}
	}
}
