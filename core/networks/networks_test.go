package networks

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol/cluster/idle"
	"github.com/barrage-im/barrage/protocol/rpc"
)

var noon = time.Date(2030, 1, 2, 12, 0, 0, 0, time.UTC)

func seen(class string, silence time.Duration, n uint32) *rpc.HeartbeatClass {
	var c idle.Counts
	c.Observe(silence, false, n*idle.Unit, noon)
	return &rpc.HeartbeatClass{Class: class, Counts: c.Append(nil)}
}

// outlived returns the number of known silences of a class, before any of them expires.
func outlived(t *testing.T, s *rpc.HeartbeatShare, class string) float64 {
	t.Helper()
	for _, c := range s.GetClasses() {
		if c.GetClass() == class {
			counts, err := idle.Parse(c.GetCounts())
			if err != nil {
				t.Fatal(err)
			}
			alive, _ := counts.Total()
			return alive
		}
	}
	return 0
}

func TestReportsOfEdgesReachTheOtherNodes(t *testing.T) {
	const class = "tcp/v4/cellular/AS1"
	here, there := New(), New()
	for range 3 { // edges
		if err := here.Add(&rpc.HeartbeatShare{Classes: []*rpc.HeartbeatClass{seen(class, time.Minute, 2)}}, true, noon); err != nil {
			t.Fatal(err)
		}
	}
	for _, share := range here.takeUnsent(noon) {
		if err := there.Add(share, false, noon); err != nil {
			t.Fatal(err)
		}
	}
	for name, n := range map[string]*Store{"this node": here, "the other": there} {
		if got := outlived(t, n.Since(0, 0, 10), class); got != 6 {
			t.Errorf("%s knows of %v silences, want 6", name, got)
		}
	}
	if again := append(here.takeUnsent(noon), there.takeUnsent(noon)...); len(again) > 0 {
		t.Errorf("a report was sent again, or forwarded: %v", again)
	}
}

// An alarm is an epoch without any counts. Edges that ask later must receive it too.
func TestLaterEdgesReceiveAnAlarm(t *testing.T) {
	const class = "tcp/v4/cellular/AS1"
	n := New()
	alarm := idle.Counts{Epoch: uint32(noon.Unix())}
	if err := n.Add(&rpc.HeartbeatShare{Classes: []*rpc.HeartbeatClass{{Class: class, Counts: alarm.Append(nil)}}}, true, noon); err != nil {
		t.Fatal(err)
	}
	if news := n.takeUnsent(noon); len(news) != 1 {
		t.Errorf("the other nodes receive %v, want one share", news)
	}
	n.takeUnsent(noon.Add(time.Hour))
	if s := n.Since(0, 0, 10); len(s.GetClasses()) != 1 {
		t.Errorf("an hour later an edge receives %v, want one class", s)
	}
}

func TestEdgeReceivesOnlyChangedClasses(t *testing.T) {
	n := New()
	add := func(class string) {
		if err := n.Add(&rpc.HeartbeatShare{Classes: []*rpc.HeartbeatClass{seen(class, time.Minute, 1)}}, true, noon); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 25 {
		add(fmt.Sprint("ws/v4/any/", i))
	}
	known, memory, version := map[string]bool{}, uint64(0), uint64(0)
	requests := 0
	for more := true; more; requests++ {
		s := n.Since(memory, version, 10)
		memory, version, more = s.GetMemory(), s.GetVersion(), s.GetMore()
		for _, c := range s.GetClasses() {
			known[c.GetClass()] = true
		}
	}
	if len(known) != 25 || requests != 3 {
		t.Errorf("%d classes after %d requests, want 25 after 3", len(known), requests)
	}
	add("ws/v4/any/3")
	if s := n.Since(memory, version, 10); len(s.GetClasses()) != 1 || s.GetClasses()[0].GetClass() != "ws/v4/any/3" {
		t.Errorf("after a change of one class, an edge receives %v", s)
	}
	if s := New().Since(memory, version, 10); len(s.GetClasses()) != 0 || s.GetMemory() == memory {
		t.Error("another node accepted the version as its own")
	}
}

func TestKnownTotalsAreNotAddedTwice(t *testing.T) {
	n := New()
	total := &rpc.HeartbeatShare{Classes: []*rpc.HeartbeatClass{seen("quic/v6/any/x", time.Minute, 9)}, Known: true}
	for range 5 { // edges
		if err := n.Add(total, true, noon); err != nil {
			t.Fatal(err)
		}
	}
	if got := outlived(t, n.Since(0, 0, 10), "quic/v6/any/x"); got != 9 {
		t.Errorf("the node knows %v silences, want 9", got)
	}
	if news := n.takeUnsent(noon); len(news) > 0 {
		t.Errorf("the other nodes, which already know the class, receive %v", news)
	}
}

func TestKnownNetworksAreBounded(t *testing.T) {
	n := New()
	for name, bad := range map[string]*rpc.HeartbeatShare{
		"too many": {Classes: make([]*rpc.HeartbeatClass, maxNetworkShare+1)},
		"a class":  {Classes: []*rpc.HeartbeatClass{seen("tcp/v4/any/ok", time.Minute, 1), {Class: "somewhere"}}},
		"counts":   {Classes: []*rpc.HeartbeatClass{{Class: "tcp/v4/any/x", Counts: []byte{0x80}}}},
	} {
		if err := n.Add(bad, true, noon); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%s: %v", name, err)
		}
	}
	if len(n.classes) > 0 {
		t.Error("a part of a refused message was stored")
	}
	for i := range MaxClasses + 10 {
		if err := n.Add(&rpc.HeartbeatShare{Classes: []*rpc.HeartbeatClass{seen(fmt.Sprint("tcp/v4/any/", i), time.Minute, 1)}}, false, noon); err != nil {
			t.Fatal(err)
		}
	}
	if len(n.classes) != MaxClasses {
		t.Errorf("%d classes, the limit is %d", len(n.classes), MaxClasses)
	}
	n.takeUnsent(noon.AddDate(0, 3, 0))
	if len(n.classes) > 0 {
		t.Errorf("after three months, %d classes are left", len(n.classes))
	}
}
