package operator_test

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
	"github.com/barrage-im/barrage/protocol/rpc/operator/operatortest"
)

type node struct {
	rpc.UnimplementedOperatorServer
}

func TestLocalContextSkipsSilentNode(t *testing.T) {
	operatortest.WithoutContexts()
	t.Chdir(t.TempDir())
	silent, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	flags := operatortest.Serve(t, node{})
	server, data := flags[1], filepath.Dir(flags[3])
	t.Setenv("BARRAGE_DATA", data)
	t.Setenv("BARRAGE_CORE_SERVER", "")
	t.Setenv("BARRAGE_OPERATOR_TLS", "")
	if err := cli.WriteLocalContext(data, []string{silent.Addr().String(), server}); err != nil {
		t.Fatal(err)
	}
	command := statusCommand()
	expect := func(want string, args ...string) {
		t.Helper()
		if err := command.Run(t.Context(), args, io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", args, err, want)
		}
	}
	const reached, notLocal = "does not support this call", "load credentials operator:"
	expect(reached)
	expect("use HOST:PORT", "--server", server+",")
	expect(notLocal, "--server", server)
	t.Setenv("BARRAGE_CORE_SERVER", server)
	expect(notLocal)
	t.Setenv("BARRAGE_CORE_SERVER", "")
	if err := os.Mkdir("operator", 0o700); err != nil {
		t.Fatal(err)
	}
	expect(notLocal)
	t.Chdir(data)
	expect(reached)
}

func TestErrorExplainsLocalServer(t *testing.T) {
	const (
		firstStart = "has not finished its first start"
		generic    = "barrage cert issue"
	)
	for name, c := range map[string]struct {
		machine    string
		hasContext bool // the server has written its credentials, but core does not listen yet
		args       []string
		want       string
	}{
		"restoring":         {machine: `{"role":"core","stage":"importing"}`, want: firstStart},
		"starting core":     {machine: `{"role":"core","stage":"founding"}`, hasContext: true, want: firstStart},
		"stopped":           {machine: `{"role":"core"}`, hasContext: true, want: "Check that it is running"},
		"edge machine":      {machine: `{"role":"edge"}`, want: "on a core machine"},
		"other credentials": {machine: `{"role":"edge"}`, args: []string{"--tls", "typo"}, want: generic},
		"damaged":           {machine: `{`, want: generic},
	} {
		t.Run(name, func(t *testing.T) {
			operatortest.WithoutContexts()
			t.Chdir(t.TempDir())
			data := t.TempDir()
			if c.hasContext {
				data = filepath.Dir(operatortest.Serve(t, node{})[3])
				if err := cli.WriteLocalContext(data, []string{closedAddress(t)}); err != nil {
					t.Fatal(err)
				}
			}
			if err := os.WriteFile(filepath.Join(data, "machine.json"), []byte(c.machine), 0o600); err != nil {
				t.Fatal(err)
			}
			t.Setenv("BARRAGE_DATA", data)
			t.Setenv("BARRAGE_CORE_SERVER", "")
			t.Setenv("BARRAGE_OPERATOR_TLS", "")

			err := statusCommand().Run(t.Context(), c.args, io.Discard, io.Discard)

			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("got %v, want %q", err, c.want)
			}
			if c.want != generic && strings.Contains(err.Error(), generic) {
				t.Errorf("got %v, want no advice to issue a certificate", err)
			}
		})
	}
}

func statusCommand() *cli.Command {
	return &cli.Command{Name: "status", Action: operator.Do(operator.Defaults(), func(ctx context.Context, c operator.Call, _ *operator.Options) error {
		_, err := c.Core.GetNode(ctx, &rpc.StatusRequest{})
		return err
	})}
}

// closedAddress returns an address at which nothing listens.
func closedAddress(t *testing.T) string {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	return listener.Addr().String()
}
