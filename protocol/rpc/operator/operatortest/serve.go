// Package operatortest serves a fake core node to the tests of commands.
package operatortest

import (
	"crypto/rand"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// WithoutContexts hides the developer's saved contexts from this process. Call it in TestMain.
func WithoutContexts() {
	// No call can fail with these names.
	_ = os.Setenv("BARRAGE_CONTEXTS_FILE", filepath.Join(os.TempDir(), rand.Text(), "contexts.json"))
	_ = os.Setenv("XDG_DATA_HOME", filepath.Join(os.TempDir(), rand.Text()))
	_ = os.Unsetenv("BARRAGE_DATA")
	_ = os.Unsetenv("BARRAGE_CONTEXT")
}

// Serve serves the nodes on loopback with mutual TLS until the test ends. It returns the flags that
// connect to them: --server ADDRESS,... --tls DIRECTORY.
func Serve(t *testing.T, nodes ...rpc.OperatorServer) []string {
	t.Helper()
	ca, err := pki.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	coreCert, err := ca.Issue(pki.Core, "c1", nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	creds, err := coreCert.Credentials()
	if err != nil {
		t.Fatal(err)
	}

	operatorCert, err := ca.Issue(pki.Operator, "ann", nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "operator")
	if err := operatorCert.Write(dir); err != nil {
		t.Fatal(err)
	}

	var addresses []string
	for _, node := range nodes {
		addresses = append(addresses, serveNode(t, node, creds))
	}
	return []string{"--server", strings.Join(addresses, ","), "--tls", dir}
}

// serveNode serves one node, and returns its address.
func serveNode(t *testing.T, node rpc.OperatorServer, creds *pki.Credentials) string {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(creds.ServerConfig("h2"))))
	rpc.RegisterOperatorServer(server, node)

	done := make(chan error, 1)
	go func() { done <- server.Serve(listener) }()
	t.Cleanup(func() {
		server.Stop()

		// A test that makes no call may end before the server has begun.
		if err := <-done; err != nil && !errors.Is(err, grpc.ErrServerStopped) {
			t.Error(err)
		}
	})
	return listener.Addr().String()
}
