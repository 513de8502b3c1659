package upstream

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

var t0 = time.Unix(1_700_000_000, 0)

func opened(t testing.TB) *lane {
	t.Helper()
	l := newLane(1, t0)
	l.restart([]byte("lease"), t0)
	return l
}

func push(l *lane, room, key string) *protocol.Error {
	return l.push(&op{kind: opPublish, room: room, user: "ann", data: []byte(key), publish: Publish{Room: room, Owner: named(key)}})
}

// named is the owner of a publish, identified by the publish's key.
type named string

func (named) OnResult(*Publish, *rpc.Result) {}
func (named) Flush()                         {}

func key(a response) string { return string(a.publish.Owner.(named)) }

func mustPush(t *testing.T, l *lane, room, key string) {
	t.Helper()
	if err := push(l, room, key); err != nil {
		t.Fatalf("push %s: %v", key, err)
	}
}

// sends returns the proposal that take returns at the time now, as text.
func sends(l *lane, now time.Time) string {
	p, _ := l.take(now)
	if p == nil {
		return "-"
	}
	words := []string{fmt.Sprintf("%d/%d:", p.GetGeneration(), p.GetFirst())}
	for _, c := range unpack(p) {
		var command rpc.Command
		if proto.Unmarshal(c, &command) == nil && command.GetRelease() != nil {
			words = append(words, "release")
			continue
		}
		words = append(words, string(c))
	}
	return strings.Join(words, " ")
}

func unpack(p *rpc.Proposal) (commands [][]byte) {
	for rest := p.GetCommands(); len(rest) > 0; {
		c, after, ok := rpc.NextCommand(rest)
		if !ok {
			panic("the commands of a proposal cannot be decoded")
		}
		commands, rest = append(commands, c), after
	}
	return commands
}

func responses(l *lane, first uint64, codes ...protocol.Code) string {
	r := &rpc.ProposalResults{Shard: 1, Generation: l.generation, First: first}
	for _, c := range codes {
		r.Results = append(r.Results, &rpc.Result{Code: uint32(c)})
	}
	got, _ := l.results(r, t0)
	return words(got)
}

func want(t *testing.T, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestGenerationBeginsWithLeaseThenWhatIsUnanswered(t *testing.T) {
	l := opened(t)
	mustPush(t, l, "r", "a")
	mustPush(t, l, "r", "b")
	want(t, sends(l, t0), "1/1: lease a b")
	want(t, responses(l, 1, protocol.OK, protocol.OK), "a=ok")
	mustPush(t, l, "r", "c")
	l.stop(time.Time{}, t0)
	want(t, sends(l, t0), "-")
	mustPush(t, l, "r", "d")
	l.restart([]byte("lease"), t0)
	want(t, sends(l, t0), "2/1: lease b c d")
}

func TestResponsesOfAnotherGenerationOrPlaceAreIgnored(t *testing.T) {
	l := opened(t)
	mustPush(t, l, "r", "a")
	sends(l, t0)
	old := &rpc.ProposalResults{Generation: 0, First: 1, Results: []*rpc.Result{{}, {}}}
	if got, _ := l.results(old, t0); len(got) > 0 {
		t.Error("the results of an older generation were accepted")
	}
	want(t, responses(l, 2, protocol.OK), "")
	want(t, responses(l, 1, protocol.OK, protocol.OK, protocol.OK), "") // more than was sent
	want(t, responses(l, 1, protocol.OK, protocol.OK), "a=ok")
}

func TestSlowModeBlocksOnlyItsUser(t *testing.T) {
	l := opened(t)
	as := func(user, key string) *protocol.Error {
		return l.push(&op{kind: opPublish, room: "r", user: user, data: []byte(key), publish: Publish{Room: "r", Owner: named(key)}})
	}
	for _, p := range [][2]string{{"ann", "a1"}, {"bob", "b1"}, {"ann", "a2"}} {
		if err := as(p[0], p[1]); err != nil {
			t.Fatal(err)
		}
	}
	sends(l, t0)
	want(t, responses(l, 1, protocol.OK, protocol.SlowMode), "a1=slow_mode")
	l.responsesDelivered()
	if ann, bob := as("ann", "a3"), as("bob", "b2"); ann == nil || bob != nil {
		t.Errorf("ann: %v, bob: %v", ann, bob)
	}
	want(t, responses(l, 3, protocol.OK, protocol.OutOfOrder), "b1=ok a2=out_of_order")
	l.responsesDelivered()
	if err := as("ann", "a1"); err != nil {
		t.Errorf("after the last refusal: %v", err)
	}
	want(t, sends(l, t0), "1/5: b2 release a1")
}

func TestReleaseFollowsTheLastRefusal(t *testing.T) {
	l := opened(t)
	mustPush(t, l, "r", "a")
	mustPush(t, l, "other", "x")
	sends(l, t0)
	mustPush(t, l, "r", "b")
	want(t, responses(l, 1, protocol.OK, protocol.RateLimited), "a=rate_limited")
	l.responsesDelivered()
	if err := push(l, "r", "c"); err == nil || !err.Code.Temporary() {
		t.Errorf("a blocked room accepted a publish: %v", err)
	}
	if err := push(l, "other", "y"); err != nil {
		t.Errorf("another room: %v", err)
	}
	want(t, sends(l, t0), "1/4: b y")
	want(t, responses(l, 3, protocol.OK, protocol.OutOfOrder), "x=ok b=out_of_order")
	if push(l, "r", "c") == nil {
		t.Error("the room accepted a publish before the owners had their answers")
	}
	l.responsesDelivered()
	if err := push(l, "r", "c"); err != nil {
		t.Errorf("after the last refusal: %v", err)
	}
	want(t, sends(l, t0), "1/6: release c")
}

func TestBlockedPublishesDoNotOvertakeAfterRestart(t *testing.T) {
	l := opened(t)
	mustPush(t, l, "r", "a")
	mustPush(t, l, "r", "sent")
	mustPush(t, l, "other", "x")
	sends(l, t0)
	mustPush(t, l, "r", "unsent")
	want(t, responses(l, 1, protocol.OK, protocol.DiskFull), "a=disk_full")
	l.responsesDelivered()
	l.restart([]byte("lease"), t0)
	want(t, sends(l, t0), "2/1: lease x")
	var got []string
	for _, a := range l.expire(t0, time.Second) {
		got = append(got, key(a)+"="+protocol.Code(a.result.GetCode()).Name())
	}
	want(t, strings.Join(got, " "), "sent=timeout unsent=out_of_order")
	l.responsesDelivered()
	mustPush(t, l, "r", "a")
	want(t, sends(l, t0), "2/3: release a")
}

func TestUnsentPublishesExpireAndSentOnesDoNot(t *testing.T) {
	l := opened(t)
	mustPush(t, l, "r", "sent")
	sends(l, t0)
	p := Publish{Room: "r", Owner: named("late"), Deadline: t0.Add(10 * time.Millisecond)}
	_ = l.push(&op{kind: opPublish, room: "r", data: []byte("late"), publish: p})
	mustPush(t, l, "r", "kept")
	l.stop(time.Time{}, t0)
	if got := l.expire(t0.Add(20*time.Millisecond), time.Second); len(got) != 1 || key(got[0]) != "late" {
		t.Errorf("expired: %v", got)
	}
	if got := l.expire(t0.Add(2*time.Second), time.Second); len(got) != 1 || key(got[0]) != "kept" {
		t.Errorf("answered after the buffer timeout: %v", got)
	}
	l.responsesDelivered()
	l.restart([]byte("lease"), t0)
	want(t, sends(l, t0), "2/1: lease sent")
}

func TestProposalsWaitToBeFilledOnlyWhileOthersAreInFlight(t *testing.T) {
	l := opened(t)
	mustPush(t, l, "r", "a")
	want(t, sends(l, t0), "1/1: lease a")
	mustPush(t, l, "r", "b")
	want(t, sends(l, t0), "1/3: b")
	mustPush(t, l, "r", "c")
	p, again := l.take(t0)
	if p != nil || !again.Equal(t0.Add(fillTime)) {
		t.Fatalf("took %v, again at %v", p, again)
	}
	mustPush(t, l, "r", "d")
	want(t, sends(l, t0.Add(fillTime)), "1/4: c d")
}

func TestLaneIsBounded(t *testing.T) {
	l := opened(t)
	n := 0
	for ; n < 2*maxLaneCommands && push(l, "r", "k") == nil; n++ {
	}
	if n > maxLaneCommands {
		t.Errorf("%d publishes were accepted, want at most maxLaneCommands", n)
	}
}

// However the stream breaks, every publish is answered once, in the order of its room,
// and an empty queue has no bytes.
func TestPublishGetsOneResponseInOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := newLane(1, t0)
		l.restart([]byte("lease"), t0)
		now := t0
		var pushed, onResponse []string
		var flight []*rpc.Proposal
		next := 0
		t.Repeat(map[string]func(*rapid.T){
			"push": func(t *rapid.T) {
				key := fmt.Sprint(next)
				next++
				if push(l, "r", key) == nil {
					pushed = append(pushed, key)
				}
			},
			"send": func(*rapid.T) {
				now = now.Add(fillTime)
				if p, _ := l.take(now); p != nil {
					flight = append(flight, p)
				}
			},
			"answer": func(t *rapid.T) {
				if len(flight) == 0 {
					t.Skip("nothing in flight")
				}
				p := flight[0]
				flight = flight[1:]
				r := &rpc.ProposalResults{Generation: p.GetGeneration(), First: p.GetFirst(), Results: make([]*rpc.Result, len(unpack(p)))}
				for i := range r.Results {
					r.Results[i] = &rpc.Result{}
				}
				got, _ := l.results(r, now)
				for _, a := range got {
					onResponse = append(onResponse, key(a))
				}
			},
			"break": func(*rapid.T) {
				l.stop(time.Time{}, now)
				l.restart([]byte("lease"), now) // flight stays: late responses must be ignored
			},
			"": func(t *rapid.T) {
				if len(onResponse) > len(pushed) || strings.Join(onResponse, " ") != strings.Join(pushed[:len(onResponse)], " ") {
					t.Fatalf("pushed %v, answered %v", pushed, onResponse)
				}
				if len(l.queue) == 0 && l.shares.Total() != 0 {
					t.Fatalf("got %d bytes in an empty queue, want 0", l.shares.Total())
				}
				if l.sent > len(l.queue) {
					t.Fatalf("sent: got %v, want at most %v", l.sent, len(l.queue))
				}
			},
		})
	})
}

// A moderator's command keeps its place among the publishes when it is sent again, and is
// answered once. If it was never sent, it is answered after its deadline.
func TestModerationGoesWithThePublishes(t *testing.T) {
	l := opened(t)
	var got []protocol.Code
	moderate := func(what string, deadline time.Time) {
		t.Helper()
		err := l.push(&op{kind: opModerate, room: "r", data: []byte(what), deadline: deadline, done: func(r *rpc.Result) {
			got = append(got, protocol.Code(r.GetCode()))
		}})
		if err != nil {
			t.Fatal(err)
		}
	}
	mustPush(t, l, "r", "a")
	moderate("mute", time.Time{})
	mustPush(t, l, "r", "b")
	want(t, sends(l, t0), "1/1: lease a mute b")
	l.restart([]byte("lease"), t0)
	want(t, sends(l, t0), "2/1: lease a mute b")
	refused := &rpc.Result{Code: uint32(protocol.RateLimited)} // delays publishes, but not moderators' commands
	responses, _ := l.results(&rpc.ProposalResults{Shard: 1, Generation: 2, First: 1, Results: []*rpc.Result{{}, refused, {Code: uint32(protocol.Forbidden)}}}, t0)
	deliver(responses)
	moderate("ban", t0.Add(10*time.Millisecond))
	moderate("slow", time.Time{})
	if got := len(responses); got != 2 {
		t.Fatalf("responses: got %v, want 2", got)
	}
	want(t, fmt.Sprint(got), fmt.Sprint([]protocol.Code{protocol.Forbidden}))
	l.stop(time.Time{}, t0)
	deliver(l.expire(t0.Add(20*time.Millisecond), time.Second))
	deliver(l.expire(t0.Add(2*time.Second), time.Second))
	deliver(l.expire(t0.Add(3*time.Second), time.Second))
	if fmt.Sprint(got) != "[forbidden expired unavailable]" {
		t.Errorf("results %v", got)
	}
	if l.dropping {
		t.Error("publishes are refused although only a moderator's command was given up")
	}
}

func TestFloodsLeaveSpaceInTheLane(t *testing.T) {
	for _, size := range []int{100, 32_000} {
		l := opened(t)
		fill := func(class overload.Class, room string, size int) (accepted int) {
			for data := make([]byte, size); l.push(&op{kind: opPublish, class: class, room: room, data: data}) == nil; {
				accepted++
			}
			return accepted
		}
		fill(overload.Bulk, "spam", size)
		fill(overload.Chat, "final", size)
		if n := fill(overload.Chat, "quiet", 100); n < 1000 {
			t.Errorf("beside a flood of %d bytes each, another room has space for %d publishes", size, n)
		}
		for i := range 15 {
			fill(overload.Chat, fmt.Sprint(i), size)
		}
		l.add(&op{kind: opPresence, data: make([]byte, maxPresenceBytes)})
		if n := fill(overload.Chat, "calm", 100); n < 30 {
			t.Errorf("beside many floods and a wave of joins, a room has space for %d publishes", n)
		}
		for _, class := range []overload.Class{overload.Site, overload.Moderation} {
			if n := fill(class, "final", 100); n < 200 {
				t.Errorf("when chat has filled the lane, %s has space for %d commands", class, n)
			}
		}
	}
}

func TestPriorityOvertakesOnlyOrdinaryBlocks(t *testing.T) {
	l := opened(t)
	paid := func(key string) *protocol.Error {
		return l.push(&op{kind: opPublish, room: "r", user: "shop", data: []byte(key), publish: Publish{Owner: named(key), Overtakes: rpc.PriorityReserved}})
	}
	mustPush(t, l, "r", "a")
	mustPush(t, l, "r", "b")
	sends(l, t0)
	responses(l, 1, protocol.OK, protocol.RateLimited)
	if push(l, "r", "c") == nil {
		t.Fatal("a blocked room accepted chat")
	}
	if got := paid("p"); got != nil {
		t.Fatalf("error of the first paid message: got %v, want nil", got)
	}
	if got := paid("q"); got != nil {
		t.Fatalf("error of the second paid message: got %v, want nil", got)
	}
	sends(l, t0)
	responses(l, 3, protocol.OutOfOrder, protocol.RateLimited)
	l.responsesDelivered()
	if push(l, "r", "c") == nil || paid("s") == nil {
		t.Fatal("a publish has overtaken a rejected paid message")
	}
	responses(l, 5, protocol.OutOfOrder)
	l.responsesDelivered()
	mustPush(t, l, "r", "c")
	want(t, sends(l, t0), "1/6: release release c")
}
