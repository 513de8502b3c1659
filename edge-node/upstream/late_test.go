package upstream

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// pushFor pushes a publish with an ordering key and a deadline.
func pushFor(l *lane, orderingKey any, key string, deadline time.Time) *protocol.Error {
	p := Publish{Room: "r", Owner: named(key), Deadline: deadline, OrderingKey: orderingKey}
	return l.push(&op{kind: opPublish, room: "r", data: []byte(key), publish: p})
}

func words(list []response) string {
	var words []string
	for _, a := range list {
		words = append(words, key(a)+"="+protocol.Code(a.result.GetCode()).Name())
	}
	return strings.Join(words, " ")
}

// A command that was sent but not answered gets a timeout after its deadline. It is not
// sent again, and core's late response is ignored.
func TestTimedOutCommandHasUnknownOutcome(t *testing.T) {
	l := opened(t)
	end := t0.Add(time.Second)
	_ = pushFor(l, nil, "a", end)
	want(t, sends(l, t0), "1/1: lease a")
	want(t, words(l.expire(end.Add(responseGrace), time.Hour)), "")
	want(t, words(l.expire(end.Add(responseGrace+time.Millisecond), time.Hour)), "a=timeout")
	if err := pushFor(l, nil, "b", end.Add(time.Hour)); err == nil {
		t.Error("a publish was accepted before the previous owner had its answer")
	}
	l.responsesDelivered()
	_ = pushFor(l, nil, "b", end.Add(time.Hour))
	want(t, words(l.expire(end.Add(time.Minute), time.Hour)), "")
	want(t, sends(l, t0), "1/3: b")
	want(t, responses(l, 1, protocol.OK, protocol.OK, protocol.OK), "b=ok")
	if l.shares.Total() != 0 {
		t.Errorf("an empty lane has %d bytes", l.shares.Total())
	}
}

func TestExpiredCommandIsNotResent(t *testing.T) {
	l := opened(t)
	end := t0.Add(time.Second)
	_ = pushFor(l, nil, "late", end)
	_ = pushFor(l, nil, "good", end.Add(time.Minute))
	want(t, sends(l, t0), "1/1: lease late good")
	l.restart([]byte("lease"), end.Add(time.Millisecond))
	l.responsesDelivered() // for other responses
	if err := pushFor(l, nil, "next", end.Add(time.Minute)); err == nil {
		t.Error("a publish was accepted before the previous owner had its answer")
	}
	want(t, sends(l, end), "2/1: lease good")
	want(t, words(l.expire(end.Add(time.Millisecond), time.Hour)), "late=timeout")
}

// If the outcome of a publish is unknown, later publishes must not overtake its retry.
func TestUnknownOutcomeKeepsOrder(t *testing.T) {
	l := opened(t)
	end, later := t0.Add(time.Second), t0.Add(time.Hour)
	_ = pushFor(l, "ann", "a1", end)
	_ = pushFor(l, "bob", "b1", later)
	_ = pushFor(l, "ann", "a2", later)
	_ = pushFor(l, nil, "c", later)
	want(t, sends(l, t0), "1/1: lease a1 b1 a2 c")
	_ = pushFor(l, "ann", "a3", later)
	l.stop(time.Time{}, t0)
	want(t, words(l.expire(end.Add(time.Millisecond), time.Hour)), "a1=timeout a2=timeout a3=out_of_order")
	l.responsesDelivered()
	l.restart([]byte("lease"), end.Add(time.Millisecond))
	want(t, sends(l, end), "2/1: lease b1 c")
}

// A publisher that follows the protocol gets each message into the log once and in order,
// even if the leader fails and proposals and responses are lost. It always gets a response.
func TestPublishersStayInOrderThroughTimeouts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const timeout = 100 * time.Millisecond
		now := t0
		l := newLane(1, now)
		l.restart([]byte("lease"), now)

		var log []string                // the room
		var generation, ordinal uint64  // of the simulated state machine
		var flight []*rpc.Proposal      // proposals that are not applied yet
		var back []*rpc.ProposalResults // results that have not arrived yet
		sent := 0                       // the next message
		done := map[int]bool{}          // messages whose response was final
		due := map[string]time.Time{}   // when each response is due at the latest

		hear := func(list []response) {
			for _, a := range list {
				delete(due, key(a))
				var n int
				_, _ = fmt.Sscan(key(a), &n)
				if protocol.Code(a.result.GetCode()).Temporary() { // send this one and all later ones again
					sent = min(sent, n)
				} else {
					done[n] = true
				}
			}
			l.responsesDelivered()
		}
		apply := func(p *rpc.Proposal) {
			if p.GetGeneration() < generation {
				return
			}
			if p.GetGeneration() > generation {
				generation, ordinal = p.GetGeneration(), 1
			}
			if p.GetFirst() != ordinal {
				return
			}
			r := &rpc.ProposalResults{Generation: generation, First: ordinal}
			for _, c := range unpack(p) {
				ordinal++
				r.Results = append(r.Results, &rpc.Result{})
				if s := string(c); s != "lease" && !slices.Contains(log, s) {
					log = append(log, s)
				}
			}
			back = append(back, r)
		}
		t.Repeat(map[string]func(*rapid.T){
			"publish": func(*rapid.T) {
				for done[sent] {
					sent++
				}
				k := fmt.Sprint(sent)
				if _, waits := due[k]; !waits && pushFor(l, "ann", k, now.Add(timeout)) == nil {
					due[k] = now.Add(timeout + responseGrace)
					sent++
				}
			},
			"send": func(*rapid.T) {
				now = now.Add(fillTime)
				if p, _ := l.take(now); p != nil {
					flight = append(flight, p)
				}
			},
			"apply": func(*rapid.T) {
				if len(flight) > 0 {
					apply(flight[0])
					flight = flight[1:]
				}
			},
			"answer": func(*rapid.T) {
				if len(back) > 0 {
					got, _ := l.results(back[0], now)
					back = back[1:]
					hear(got)
				}
			},
			"lose": func(*rapid.T) { flight, back = nil, nil },
			"wait": func(t *rapid.T) {
				now = now.Add(time.Duration(rapid.IntRange(1, 700).Draw(t, "ms")) * time.Millisecond)
				hear(l.expire(now, time.Hour))
			},
			"break": func(*rapid.T) {
				l.stop(time.Time{}, now)
				l.restart([]byte("lease"), now)
				hear(l.expire(now, time.Hour))
			},
			"": func(t *rapid.T) {
				for i := 1; i < len(log); i++ {
					var a, b int
					_, _ = fmt.Sscan(log[i-1], &a)
					_, _ = fmt.Sscan(log[i], &b)
					if b <= a {
						t.Fatalf("the log has %v", log)
					}
				}
				for k, at := range due {
					if now.After(at.Add(701 * time.Millisecond)) {
						t.Fatalf("%s has had no answer for %v", k, now.Sub(at))
					}
				}
			},
		})
	})
}
