package port

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestDialerFallsBackToLastKnownAddress(t *testing.T) {
	synctest.Test(t, testFallback)
}

func testFallback(t *testing.T) {
	const name, there = "core-eu-1-0.core.example.com:7000", "192.0.2.2:7000"
	state := func() *rpc.ControlState {
		return &rpc.ControlState{Version: 1, Nodes: []*rpc.Node{{Id: "core-eu-1-0.2", Address: name}}}
	}
	// find dials the node. responses has the connection for each address; nil: the address does not respond.
	find := func(responses map[string]net.Conn, learned bool) (net.Conn, error) {
		f := &fallbackDialer{state: state, seen: map[string]string{}, dial: func(ctx context.Context, address string) (net.Conn, error) {
			conn, ok := responses[address]
			if !ok {
				return nil, errors.New("refused by " + address)
			}
			if conn == nil {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return conn, nil
		}}
		if learned {
			f.learn("core-eu-1-0", &net.TCPAddr{IP: net.ParseIP("192.0.2.2"), Port: 41234})
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		return f.Dial(ctx, name)
	}
	one, other := net.Pipe()
	if _, err := find(map[string]net.Conn{name: nil, there: one}, false); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("without a last known address: %v", err)
	}
	if conn, err := find(map[string]net.Conn{name: nil, there: one}, true); conn != one || err != nil {
		t.Errorf("the name does not respond, the last known address does: %v, %v", conn, err)
	}
	if conn, err := find(map[string]net.Conn{name: other, there: one}, true); conn != other || err != nil {
		t.Errorf("the name responds: %v, %v", conn, err)
	}
	if _, err := find(nil, true); err == nil || err.Error() != "refused by "+name+"\nrefused by "+there {
		t.Errorf("no address responds: %v", err)
	}
}
