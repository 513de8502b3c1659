package core_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/port"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestListenerRefusesStrangers(t *testing.T) {
	c := startCluster(t, 1)
	address := c.nodes[0].cfg.Advertise
	closes := func(name string, conn net.Conn, send string) {
		t.Helper()
		defer func() { _ = conn.Close() }()
		_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
		_, _ = io.WriteString(conn, send)
		if b, err := io.ReadAll(io.LimitReader(conn, 1<<16)); err != nil && !strings.Contains(err.Error(), "reset") && !strings.Contains(err.Error(), "tls:") {
			t.Errorf("%s: the connection stays open: %v, %q", name, err, b)
		}
	}
	dial := func() net.Conn {
		t.Helper()
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		return conn
	}
	closes("HTTP", dial(), "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
	closes("random bytes", dial(), strings.Repeat("\x93\x07\xff\x00barrage", 100))
	edge := c.credentials(pki.Edge, "e")
	closes("an edge that uses Raft", tls.Client(dial(), edge.ClientConfig(pki.Core, port.ALPNRaft)), "\x01")
	closes("a client without ALPN", tls.Client(dial(), edge.ClientConfig(pki.Core)), "x")
	closes("Raft with an unknown shard", tls.Client(dial(), c.credentials(pki.Core, "x").ClientConfig(pki.Core, "barrage-raft/3 "+c.nodes[0].Cluster())), "\xff\xff\x7f")

	e := c.attach(c.nodes[0], 7, 1) // the node still works
	_ = e.published()
}

func TestRolesMayCallWhatTheyNeed(t *testing.T) {
	c := startCluster(t, 1)
	call := func(role pki.Role, method string) codes.Code {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		conn := c.dial(c.nodes[0], role, "n1")
		return status.Code(conn.Invoke(ctx, method, &rpc.StatusRequest{}, &rpc.StatusRequest{}))
	}
	services := map[string][]string{
		"Core":     {"ReadHistory", "ListMembers", "Head", "Disconnect"},
		"Peer":     {"Head", "Status"},
		"Operator": {"ClusterStatus", "GetNode", "ListRooms", "ShowRoom", "RoomHistory", "RoomMembers", "GetPolicies", "Audit"},
	}
	may := map[pki.Role][]string{pki.Edge: {"Core"}, pki.Core: {"Peer", "Operator"}, pki.Operator: {"Operator"}}
	for service, methods := range services {
		for _, method := range methods {
			for role, open := range may {
				got := call(role, "/barrage.rpc.v1."+service+"/"+method)
				if denied := got == codes.PermissionDenied; denied == slices.Contains(open, service) {
					t.Errorf("%s calls %s.%s: %v", role, service, method, got)
				}
			}
		}
	}
	for role := range may {
		for _, change := range []string{"SetPolicies", "SetRegion", "StartDrill", "SetWebhook", "DropWebhook", "DropUser"} {
			if got := call(role, "/barrage.rpc.v1.Operator/"+change); (got == codes.PermissionDenied) == (role == pki.Operator) {
				t.Errorf("%s calls %s: %v", role, change, got)
			}
		}
		if got := call(role, "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"); got == codes.OK {
			t.Errorf("%s may use reflection", role)
		}
	}
	for _, role := range []pki.Role{pki.Core, pki.Operator} {
		stream, err := rpc.NewCoreClient(c.dial(c.nodes[0], role, "n1")).Attach(t.Context())
		if err == nil {
			_, err = stream.Recv()
		}
		if status.Code(err) != codes.PermissionDenied {
			t.Errorf("%s attaches: %v", role, err)
		}
	}
	stream, err := rpc.NewPeerClient(c.dial(c.nodes[0], pki.Edge, "e")).Relay(t.Context())
	if err == nil {
		_, err = stream.Recv()
	}
	if status.Code(err) != codes.PermissionDenied {
		t.Errorf("an edge relays: %v", err)
	}
	join, err := rpc.NewPeerClient(c.dial(c.nodes[0], pki.Core, "n9")).Join(t.Context(), &rpc.JoinRequest{Node: &rpc.Node{Id: "n1", Address: "x:1", Region: "r"}})
	if status.Code(err) != codes.PermissionDenied {
		t.Errorf("n9 joins as n1: %v, %v", join, err)
	}
}

func TestBadCallsAreRefusedAndBounded(t *testing.T) {
	c := startCluster(t, 1)
	conn := c.dial(c.nodes[0], pki.Edge, "edge")
	client := rpc.NewCoreClient(conn)
	attach := func(frames ...*rpc.AttachRequest) codes.Code {
		t.Helper()
		stream, err := client.Attach(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range frames {
			if stream.Send(f) != nil {
				break
			}
		}
		for {
			if _, err := stream.Recv(); err != nil {
				return status.Code(err)
			}
		}
	}
	hello := &rpc.AttachRequest{Frame: &rpc.AttachRequest_Hello{Hello: &rpc.Edge{Incarnation: 5, Name: "e", Region: "r"}}}
	propose := func(p *rpc.Proposal) *rpc.AttachRequest {
		return &rpc.AttachRequest{Frame: &rpc.AttachRequest_Proposal{Proposal: p}}
	}
	lease := rpc.PackCommands(encode(t, &rpc.Command{Op: &rpc.Command_Lease{Lease: &rpc.Lease{}}}))
	for name, frames := range map[string][]*rpc.AttachRequest{
		"no incarnation":    {{Frame: &rpc.AttachRequest_Hello{Hello: &rpc.Edge{}}}},
		"proposal first":    {propose(&rpc.Proposal{Shard: 1, Generation: 1, First: 1, Commands: lease})},
		"control shard":     {hello, propose(&rpc.Proposal{Shard: 0, Generation: 1, First: 1, Commands: lease})},
		"no commands":       {hello, propose(&rpc.Proposal{Shard: 1, Generation: 1, First: 1})},
		"too many commands": {hello, propose(&rpc.Proposal{Shard: 1, Generation: 1, First: 1, Commands: slices.Repeat(lease, 5000)})},
		"damaged commands":  {hello, propose(&rpc.Proposal{Shard: 1, Generation: 1, First: 1, Commands: append(slices.Clone(lease), 0x22, 0xff, 1)})},
		"unknown command":   {hello, propose(&rpc.Proposal{Shard: 1, Generation: 1, First: 1, Commands: rpc.PackCommands([]byte{0x9a, 0x06, 0x01, 0x00})})},
		"empty frame":       {hello, {}},
	} {
		if got := attach(frames...); got != codes.InvalidArgument && got != codes.FailedPrecondition {
			t.Errorf("%s: %v", name, got)
		}
	}
	early := c.attach(c.nodes[0], 6, 99) // the edge may have heard of a new shard before this node
	eventually(t, "the lane to an unknown shard is reset", func() bool {
		early.mu.Lock()
		defer early.mu.Unlock()
		return early.resets > 0
	})
	big := make([]byte, 5<<20)
	if got := attach(hello, propose(&rpc.Proposal{Shard: 1, Generation: 1, First: 1, Commands: rpc.PackCommands(big)})); got != codes.ResourceExhausted && got != codes.Unavailable {
		t.Errorf("a message of 5 MiB: %v", got)
	}
	ctx := metadata.AppendToOutgoingContext(t.Context(), "x", strings.Repeat("y", 1<<20))
	if _, err := client.Head(ctx, &rpc.HeadRequest{Room: "a"}); err == nil {
		t.Error("1 MiB of metadata was accepted")
	}
	f := c.feed(c.nodes[0], 5)
	f.subscribe("not a room name", 0, 0, 0)
	if err := <-f.ended; status.Code(err) != codes.InvalidArgument {
		t.Errorf("bad room name: %v", err)
	}
	e := c.attach(c.nodes[0], 7, 1) // the node still works
	_ = e.published()
}

func TestHistoryReadsAreBoundedAndTyped(t *testing.T) {
	c := startCluster(t, 1)
	e := c.attach(c.nodes[0], 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	for i := range 50 {
		e.publish(room, fmt.Sprint("u", i%10), fmt.Sprint("k", i), fmt.Sprint("m", i))
	}
	epoch := e.published()[0].GetEpoch()
	client := rpc.NewCoreClient(c.dial(c.nodes[0], pki.Edge, "edge"))
	read := func(req *rpc.HistoryRequest) *rpc.HistoryPage {
		t.Helper()
		page, err := client.ReadHistory(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		if protocol.CRC(page.GetRecords()) != page.GetCrc() {
			t.Fatal("page with a wrong checksum")
		}
		return page
	}
	for name, c := range map[string]struct {
		req   *rpc.HistoryRequest
		code  protocol.Code
		start uint64
		count uint32
	}{
		"all":           {&rpc.HistoryRequest{Room: room}, 0, 1, 50},
		"huge limit":    {&rpc.HistoryRequest{Room: room, Limit: 1e9, MaxBytes: 1 << 31}, 0, 1, 50},
		"page":          {&rpc.HistoryRequest{Room: room, From: 11, Limit: 5, Epoch: epoch}, 0, 11, 5},
		"back":          {&rpc.HistoryRequest{Room: room, Limit: 5, Reverse: true}, 0, 46, 5},
		"future":        {&rpc.HistoryRequest{Room: room, From: 1<<64 - 1}, protocol.Future, 0, 0},
		"other epoch":   {&rpc.HistoryRequest{Room: room, Epoch: epoch + 1}, protocol.EpochChanged, 0, 0},
		"no such room":  {&rpc.HistoryRequest{Room: "nowhere"}, protocol.NotFound, 0, 0},
		"no room name":  {&rpc.HistoryRequest{Room: "a b"}, protocol.BadRoom, 0, 0},
		"one byte only": {&rpc.HistoryRequest{Room: room, MaxBytes: 1}, 0, 1, 1},
	} {
		p := read(c.req)
		mustEqual(t, name+": code", protocol.Code(p.GetCode()), c.code)
		mustEqual(t, name+": start", p.GetStart(), c.start)
		mustEqual(t, name+": count", p.GetCount(), c.count)
	}
	head, err := client.Head(t.Context(), &rpc.HeadRequest{Room: room})
	mustEqual(t, "error of Head", err, nil)
	mustEqual(t, "head", head.GetHead(), 50)
	mustEqual(t, "first seq", head.GetFirst(), 1)
	if m, err := client.ListMembers(t.Context(), &rpc.MembersRequest{Room: room, Limit: 1e9}); err != nil || m.GetCode() != 0 {
		t.Fatalf("members: %v, %v", m, err)
	}
}

func TestManyHistoryReadsLeaveRoomForPublishes(t *testing.T) {
	c := startCluster(t, 1)
	e := c.attach(c.nodes[0], 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	for i := range 200 {
		e.publish(room, fmt.Sprint("u", i), fmt.Sprint("k", i), "hello")
	}
	_ = e.published()
	client := rpc.NewCoreClient(c.dial(c.nodes[0], pki.Edge, "edge"))

	// There are more reads than slots, so most must wait. The pages are small, because a read waits no longer than the
	// timeout of a call.
	var wg sync.WaitGroup
	for range 200 {
		wg.Go(func() {
			page, err := client.ReadHistory(t.Context(), &rpc.HistoryRequest{Room: room, Limit: 1000})
			if err != nil || page.GetCount() < 200 {
				t.Errorf("a read has %d messages, code %s: %v", page.GetCount(), protocol.Code(page.GetCode()), err)
			}
		})
	}
	_, reading := c.nodes[0].Shard(1).Reader() // a read that lasts until the publish is answered
	e.publish(room, "ann", "live", "live")
	_ = e.published()
	if err := reading.Close(); err != nil {
		t.Error(err)
	}
	wg.Wait()
}

func TestBadProposalDoesNotBreakRelay(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	stream, err := rpc.NewPeerClient(c.dial(c.nodes[0], pki.Core, "n2")).Relay(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	lease := encode(t, &rpc.Command{Op: &rpc.Command_Lease{Lease: &rpc.Lease{Edge: "e", TtlMs: 60_000}}})
	relay := func(edge uint64, command []byte) *rpc.RelayResponse {
		t.Helper()
		// A node is ready before every shard has a leader. Until then, it asks its peers to retry with the next
		// generation.
		var m *rpc.RelayResponse
		for generation := range uint64(100) {
			p := &rpc.Proposal{Shard: 1, Generation: generation + 1, First: 1, Commands: rpc.PackCommands(command)}
			if err := stream.Send(&rpc.RelayRequest{Edge: edge, Proposal: p}); err != nil {
				t.Fatal(err)
			}
			if m, err = stream.Recv(); err != nil {
				t.Fatal(err)
			}
			if protocol.Code(m.GetReset_().GetCode()) != protocol.NoLeader {
				break
			}
			time.Sleep(time.Duration(m.GetReset_().GetRetryAfterMs()) * time.Millisecond)
		}
		return m
	}
	if m := relay(5, []byte{0x9a, 0x06, 0x01, 0x00}); protocol.Code(m.GetReset_().GetCode()) != protocol.BadCommand || m.GetEdge() != 5 {
		t.Fatalf("a command of a newer version: %v", m)
	}
	if m := relay(6, lease); len(m.GetResults().GetResults()) != 1 || m.GetEdge() != 6 {
		t.Fatalf("another edge's lane: %v", m)
	}
}
