package rpc_test

import (
	"errors"
	"io"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestExplainSaysWhatToDo(t *testing.T) {
	for _, c := range []struct {
		err  error
		want string
	}{
		{
			status.Error(codes.Unavailable, `connection error: desc = "transport: Error while dialing: dial tcp 127.0.0.1:1: connect: connection refused"`),
			"cannot reach core node c:1: dial tcp 127.0.0.1:1: connect: connection refused. Check that it is running",
		},
		{
			status.Error(codes.Unavailable, `connection error: desc = "transport: authentication handshake failed: tls: first record does not look like a TLS handshake"`),
			"the TLS handshake with core node c:1 failed: tls: first record does not look like a TLS handshake. Check that",
		},
		{
			status.Error(codes.Unavailable, `connection error: desc = "transport: authentication handshake failed: x509: certificate has expired or is not yet valid"`),
			"not yet valid. Renew that node's certificate",
		},
		{status.Error(codes.Unavailable, "core node c1 reaches no replica of shard 2"), "core node c1 reaches no replica"},
		{status.Error(codes.PermissionDenied, "edge e1 may not call X"), "role operator"},
		{status.Error(codes.DeadlineExceeded, "context deadline exceeded"), "--timeout"},
		{status.Error(codes.DeadlineExceeded, "context deadline exceeded"), "another node with --server"},
		{status.Error(codes.DeadlineExceeded, "context deadline exceeded"), "may still have been made"},
		{status.Error(codes.Internal, "odd"), "core node c:1: odd"},
	} {
		if got := rpc.Explain(c.err, "c:1").Error(); !strings.Contains(got, c.want) || strings.Contains(got, "rpc error") {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
	if err := rpc.Explain(io.EOF, "c:1"); !errors.Is(err, io.EOF) {
		t.Errorf("got %v", err)
	}
	if err := rpc.Explain(nil, "c:1"); err != nil {
		t.Errorf("got %v", err)
	}
}
