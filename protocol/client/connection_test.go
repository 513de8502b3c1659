package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/client/clienttest"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestDialEndsWithTheTerminalError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		s.Connect = func(string, *wire.Connect) *wire.ServerFrame {
			return clienttest.CloseFrame(protocol.CloseUnauthenticated, nil)
		}
		_, err := client.Dial(t.Context(), client.Config{Endpoints: []string{edgeA}, Dialer: s})
		if !errors.Is(err, &protocol.Error{Code: protocol.CloseUnauthenticated}) {
			t.Errorf("got %v", err)
		}
	})
}

func TestDialTriesUntilItsContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		s.Down(edgeA)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := client.Dial(ctx, client.Config{Endpoints: []string{edgeA}, Dialer: s})
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		if n := len(s.Dials()); n < 6 || n > 40 {
			t.Errorf("%d attempts in a minute; the back-off should allow about ten", n)
		}
	})
}

func TestConfigThatCannotWork(t *testing.T) {
	for _, cfg := range []client.Config{{}, {Endpoints: []string{edgeA}, PublishTimeout: 2 * time.Minute}} {
		if _, err := client.Dial(t.Context(), cfg); err == nil {
			t.Errorf("%+v should be refused", cfg)
		}
	}
}

func TestDeadEdgeIsLeftForTheNextOneAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		s.Endpoints = []string{edgeB}
		c := dial(t, s)
		s.Down(edgeA)
		settle(200 * time.Millisecond)
		wantConnected(t, s, edgeB)
		if at := c.Session().Endpoint; at != edgeB {
			t.Errorf("session at %s", at)
		}
	})
}

func TestLearntEndpointsDoNotLoseEncryption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		s.Endpoints = []string{edgeB}
		dial(t, s, func(cfg *client.Config) { cfg.Endpoints = []string{"wss://a"} })
		s.Down("wss://a")
		settle(time.Minute)
		if slices.Contains(s.Dials(), edgeB) {
			t.Errorf("dialled %v", s.Dials())
		}
	})
}

func TestCloseCodesSayWhereToGo(t *testing.T) {
	tests := []struct {
		code protocol.Code
		then string // endpoint, or empty for giving up
	}{
		{protocol.CloseInternal, edgeA},
		{protocol.CloseEdgeFull, edgeB},
		{protocol.CloseTokenExpired, edgeA},
		{protocol.CloseReplaced, ""},
	}
	for _, test := range tests {
		t.Run(test.code.Name(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := clienttest.New()
				n := 0
				c := dial(t, s, func(cfg *client.Config) {
					cfg.Endpoints = []string{edgeA, edgeB}
					cfg.Token = func(context.Context) (string, error) { n++; return fmt.Sprint("token", n), nil }
				})
				_, got := join(t, c, "lobby", client.JoinOptions{})
				s.Push(edgeA, clienttest.CloseFrame(test.code, nil))
				settle(time.Second)
				if test.then == "" {
					if st := c.State(); st.Phase != client.Closed || !errors.Is(st.Err, &protocol.Error{Code: test.code}) {
						t.Errorf("state %+v", st)
					}
					states := got.stateList()
					if !errors.Is(states[len(states)-1].Err, &protocol.Error{Code: test.code}) {
						t.Errorf("room states %+v", states)
					}
					if _, err := c.Publish(t.Context(), "lobby", client.Message{}); !errors.Is(err, &protocol.Error{Code: test.code}) {
						t.Errorf("publish: %v", err)
					}
					return
				}
				wantConnected(t, s, test.then)
				if tokens := s.Tokens(); !slices.Equal(tokens, []string{"token1", "token2"}) {
					t.Errorf("tokens %v", tokens)
				}
			})
		})
	}
}

func TestServerSaysHowLongToWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		c := dial(t, s, func(cfg *client.Config) { cfg.Rand = func() float64 { return 0.5 } })
		s.Push(edgeA, clienttest.CloseFrame(protocol.CloseOverloaded, &wire.Reconnect{WaitMinMs: 4000, WaitMaxMs: 6000, Endpoints: []string{edgeB}}))
		synctest.Wait()
		if st := c.State(); st.Phase != client.Waiting || st.Retry != 5*time.Second {
			t.Fatalf("state %+v, want waiting 5 s", st)
		}
		settle(4999 * time.Millisecond)
		if n := len(s.Connections()); n != 0 {
			t.Fatal("connected before the wait was over")
		}
		settle(time.Millisecond)
		wantConnected(t, s, edgeB)
	})
}

func TestBackOffEndsOnlyWithAStableConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		c := dial(t, s, func(cfg *client.Config) { cfg.Rand = func() float64 { return 1 } })
		wait := func(stable time.Duration, want time.Duration) {
			t.Helper()
			settle(stable)
			c.Reconnect()
			if st := c.State(); st.Phase != client.Waiting || st.Retry != want {
				t.Fatalf("state %+v, want a wait of %v", st, want)
			}
			settle(want)
		}
		wait(time.Second, 100*time.Millisecond)
		wait(time.Second, 200*time.Millisecond)
		wait(time.Second, 400*time.Millisecond)
		wait(10*time.Second, 100*time.Millisecond)
	})
}

// A tab with a cached, expired token is refused by every edge, each time with a short hint and other endpoints.
func TestBackOffGrowsDespiteHints(t *testing.T) {
	for _, endpoints := range [][]string{{edgeA}, {edgeA, edgeB}} {
		synctest.Test(t, func(t *testing.T) {
			s := clienttest.New()
			c := dial(t, s, func(cfg *client.Config) { cfg.Rand = func() float64 { return 1 } })
			refusal := clienttest.CloseFrame(protocol.CloseTokenExpired, &wire.Reconnect{WaitMaxMs: 500, Endpoints: endpoints})
			s.Do(func() { s.Connect = func(string, *wire.Connect) *wire.ServerFrame { return refusal } })

			s.Push(edgeA, refusal)
			settle(time.Millisecond)
			if got := c.State().Retry; got != 500*time.Millisecond {
				t.Errorf("the first wait is %v, want the hint", got)
			}

			settle(100 * time.Second)
			if got, most := len(s.Dials()), 13*len(endpoints); got > most {
				t.Errorf("%d attempts in 100 s on %v, want at most %d", got, endpoints, most)
			}
		})
	}
}

// Without this rule, the clients of an edge that accepts them but soon loses them would
// return to it for ever, above all if it names itself as the next endpoint. That happens
// behind a balancer with one address for all edges of a region.
func TestUnstableEdgeIsLeft(t *testing.T) {
	for name, end := range map[string]func(*clienttest.Server){
		"without a close frame": func(s *clienttest.Server) { s.Down(edgeA); s.Up(edgeA) },
		"naming itself": func(s *clienttest.Server) {
			s.Push(edgeA, clienttest.CloseFrame(protocol.CloseInternal, &wire.Reconnect{WaitMaxMs: 1000, Endpoints: []string{edgeA, edgeB}}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := clienttest.New()
				s.Endpoints = []string{edgeA, edgeB}
				dial(t, s, func(cfg *client.Config) { cfg.Rand = func() float64 { return 1 } })
				for range 3 {
					settle(5 * time.Second)
					wantConnected(t, s, edgeA)
					end(s)
				}
				settle(2 * time.Second)
				wantConnected(t, s, edgeB)
			})
		})
	}
}

// Behind a balancer, an edge that drains names its own address as the next endpoint. A
// client that has returned to its region must not leave it again because that address was
// unstable earlier.
func TestUnstableEdgeIsTrustedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		s.Endpoints, s.Regions = []string{edgeA, edgeB}, map[string]string{edgeA: "eu", edgeB: "us"}
		dial(t, s)
		for range 3 {
			settle(5 * time.Second)
			s.Down(edgeA)
			s.Up(edgeA)
		}
		settle(15 * time.Minute)
		wantConnected(t, s, edgeA)
		before := len(s.Dials())
		s.Push(edgeA, requestMove(&wire.Reconnect{Reason: "draining", Endpoints: []string{edgeA, edgeB}}))
		settle(30 * time.Second)
		if now := s.Dials()[before:]; !slices.Equal(now, []string{edgeA}) {
			t.Errorf("the client moved to %v", now)
		}
	})
}

func TestMoveLosesNothingAndInterruptsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		var mu sync.Mutex
		var phases []client.State
		c := dial(t, s, func(cfg *client.Config) {
			cfg.OnState = func(st client.State) { mu.Lock(); defer mu.Unlock(); phases = append(phases, st) }
		})
		_, got := join(t, c, "lobby", client.JoinOptions{})
		s.Push(edgeA, requestMove(&wire.Reconnect{
			Reason: "draining", WaitMinMs: 1000, WaitMaxMs: 2000, Endpoints: []string{edgeB},
		}))
		var v verdicts
		for i := range 300 {
			if err := c.PublishAsync("lobby", client.Message{Text: fmt.Sprint(i)}, v.take); err != nil {
				t.Fatal(err)
			}
			settle(10 * time.Millisecond)
		}
		wantSeqs(t, got, upTo(300))
		wantLog(t, s, "lobby", 300)
		wantConnected(t, s, edgeB)
		for _, st := range got.stateList() {
			if !st.Joined {
				t.Errorf("the room was disconnected: %+v", st)
			}
		}
		mu.Lock()
		defer mu.Unlock()
		last := phases[len(phases)-1]
		if len(phases) != 3 {
			t.Fatalf("phases: got %d, want 3: %+v", len(phases), phases)
		}
		if !last.Moved {
			t.Error("last.Moved: got false, want true")
		}
		if last.Endpoint != edgeB {
			t.Errorf("last.Endpoint: got %v, want %v", last.Endpoint, edgeB)
		}
	})
}

func TestOldConnectionThatDiesDuringAMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		c := dial(t, s)
		_, got := join(t, c, "lobby", client.JoinOptions{})
		s.Push(edgeA, requestMove(&wire.Reconnect{WaitMinMs: 1000, WaitMaxMs: 1000, Endpoints: []string{edgeB}}))
		settle(500 * time.Millisecond)
		s.Down(edgeA)
		s.Append("lobby", &wire.Message{})
		settle(2 * time.Second)
		wantSeqs(t, got, upTo(1))
	})
}

func TestTokenIsRefreshedBeforeItExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		s.TokenLife = 100 * time.Second
		n := 0
		dial(t, s, func(cfg *client.Config) {
			cfg.Token = func(context.Context) (string, error) { n++; return fmt.Sprint("token", n), nil }
			cfg.Rand = func() float64 { return 1 }
		})
		settle(79 * time.Second)
		if got := s.Tokens(); len(got) != 1 {
			t.Fatalf("tokens %v after 79 s", got)
		}
		settle(2 * time.Second)
		if got := s.Tokens(); !slices.Equal(got, []string{"token1", "token2"}) || len(s.Dials()) != 1 {
			t.Fatalf("tokens %v after 81 s, %d connections", got, len(s.Dials()))
		}
		settle(80 * time.Second)
		if got := s.Tokens(); len(got) != 3 {
			t.Fatalf("tokens %v after 161 s", got)
		}
	})
}

func TestSilentTokenRefreshIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		s.TokenLife = 200 * time.Second
		calls := 0
		dial(t, s, func(cfg *client.Config) {
			cfg.Token = func(ctx context.Context) (string, error) {
				calls++
				if calls == 2 {
					<-ctx.Done()
				}
				return fmt.Sprint("token", calls), ctx.Err()
			}
		})

		settle(199 * time.Second)
		if got, want := s.Tokens(), []string{"token1", "token3"}; !slices.Equal(got, want) {
			t.Errorf("tokens: got %v, want %v", got, want)
		}
	})
}

func TestSlowTokenDoesNotUseUpTheHandshakeTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		calls := 0
		dial(t, s, func(cfg *client.Config) {
			cfg.Token = func(ctx context.Context) (string, error) {
				calls++
				if calls == 1 {
					time.Sleep(8 * time.Second)
				}
				return fmt.Sprint("token", calls), ctx.Err()
			}
		})

		if got, want := s.Tokens(), []string{"token1"}; !slices.Equal(got, want) {
			t.Errorf("tokens: got %v, want %v", got, want)
		}
	})
}

func TestSilentServerIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		s.Heartbeat = &wire.HeartbeatPolicy{IntervalMs: 20_000, TimeoutMs: 5_000}
		acks := 0
		s.Command = func(_ string, f *wire.ClientFrame) *wire.ServerFrame {
			if f.GetHeartbeatAck() != nil {
				acks++
			}
			return nil
		}
		c := dial(t, s)
		settle(20 * time.Second)
		s.Push(edgeA, &wire.ServerFrame{Body: &wire.ServerFrame_Heartbeat{Heartbeat: &wire.Heartbeat{IntervalMs: 40_000}}})
		settle(49 * time.Second)
		if acks != 1 || len(s.Dials()) != 1 {
			t.Fatalf("%d acks, dials %v: the client should answer each heartbeat and wait for the announced interval", acks, s.Dials())
		}
		settle(2 * time.Second)
		if len(s.Dials()) != 2 {
			t.Fatalf("dials %v after 51 s of silence, state %+v", s.Dials(), c.State())
		}
	})
}

// If an edge dies without closing its connections, the client must not wait until the
// heartbeat is overdue.
func TestMissingResponseTriggersPing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		s.Heartbeat = &wire.HeartbeatPolicy{IntervalMs: 25_000, TimeoutMs: 10_000}
		s.Endpoints = []string{edgeB}
		c := dial(t, s)
		settle(20 * time.Second)
		s.Mute(edgeA)
		start := time.Now()
		if _, err := c.Publish(t.Context(), "lobby", client.Message{Text: "0"}); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(start); took > 3500*time.Millisecond {
			t.Errorf("published after %v", took)
		}
		wantLog(t, s, "lobby", 1)
		settle(time.Second)
		wantConnected(t, s, edgeB)
	})
}

// A phone in a tunnel cannot reach any edge. It should continue on the old connection
// afterwards.
func TestSilentEdgeIsKeptWithoutAlternative(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		s.Heartbeat = &wire.HeartbeatPolicy{IntervalMs: 25_000, TimeoutMs: 10_000}
		s.Endpoints = []string{edgeB}
		c := dial(t, s)
		_, got := join(t, c, "lobby", client.JoinOptions{})
		s.Down(edgeB)
		s.Delay(edgeA, true)
		time.AfterFunc(5*time.Second, func() { s.Delay(edgeA, false) })
		if _, err := c.Publish(t.Context(), "lobby", client.Message{Text: "0"}); err != nil {
			t.Fatal(err)
		}
		tried := len(s.Dials())
		if tried < 2 {
			t.Errorf("no other edge was tried: %v", s.Dials())
		}
		s.Up(edgeB)
		settle(20 * time.Second)
		if at := s.Connections(); !slices.Equal(at, []string{edgeA}) || len(s.Dials()) != tried {
			t.Errorf("connected to %v after %v, although the first answers again", at, s.Dials())
		}
		wantSeqs(t, got, upTo(1))
		wantLog(t, s, "lobby", 1)
	})
}

// A server's request to move must be followed even if the client is already dialling
// another edge because the server was silent before.
func TestMoveIsFollowedAfterSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const edgeC = "tcp://c:1"
		s := clienttest.New()
		s.Heartbeat = &wire.HeartbeatPolicy{IntervalMs: 25_000, TimeoutMs: 10_000}
		s.Endpoints = []string{edgeB}
		c := dial(t, s)
		s.Down(edgeB)
		s.Delay(edgeA, true)
		publishAll(t, c, "lobby", 1, new(verdicts))
		settle(4 * time.Second)
		s.Push(edgeA, requestMove(&wire.Reconnect{Endpoints: []string{edgeC}}))
		s.Delay(edgeA, false)
		settle(20 * time.Second)
		wantConnected(t, s, edgeC)
	})
}

// An edge that is alive but cannot complete publishes, because a shard has no leader, must
// not be left: otherwise all its clients would leave at once.
func TestEdgeIsKeptWhileItCannotRespondYet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		pings := 0
		s.Command = func(_ string, f *wire.ClientFrame) *wire.ServerFrame {
			if f.GetPing() != nil {
				pings++
			}
			return nil
		}
		s.Heartbeat = &wire.HeartbeatPolicy{IntervalMs: 25_000, TimeoutMs: 10_000}
		c := dial(t, s)
		s.Deliver = func(f *wire.ServerFrame) *wire.ServerFrame {
			if f.GetPublished() != nil {
				return nil
			}
			return f
		}
		publishAll(t, c, "lobby", 1, new(verdicts))
		settle(20 * time.Second)
		if len(s.Dials()) != 1 {
			t.Fatalf("Dials(): got %d, want 1: %+v", len(s.Dials()), s.Dials())
		}
		if pings < 5 {
			t.Errorf("pings: got %v, want at least 5", pings)
		}
		if pings > 10 {
			t.Errorf("pings: got %v, want at most 10", pings)
		}
	})
}

func TestCallsSurviveABrokenConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		s.Append("lobby", &wire.Message{})
		c := dial(t, s)
		s.Down(edgeA)
		synctest.Wait()
		done := make(chan error, 1)
		go func() {
			_, err := c.History(t.Context(), "lobby", client.HistoryOptions{})
			done <- err
		}()
		settle(time.Second)
		s.Up(edgeA)
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	})
}

func TestSlowMoveDoesNotBlockPublishes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		s.Command = func(endpoint string, f *wire.ClientFrame) *wire.ServerFrame {
			if endpoint == edgeB && f.GetJoin() != nil {
				return clienttest.Refusal(&protocol.Error{Code: protocol.Unavailable})
			}
			return nil
		}
		c := dial(t, s)
		join(t, c, "lobby", client.JoinOptions{})
		s.Push(edgeA, requestMove(&wire.Reconnect{Endpoints: []string{edgeB}}))
		settle(time.Second)
		start := time.Now()
		if _, err := c.Publish(t.Context(), "lobby", client.Message{Text: "hello"}); err != nil || time.Since(start) != 0 {
			t.Errorf("published after %v: %v", time.Since(start), err)
		}
		if n := len(s.Connections()); n != 2 {
			t.Errorf("%d connections", n)
		}
		settle(10 * time.Second)
		wantConnected(t, s, edgeB)
	})
}

func TestNewEdgeThatDiesDuringAMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		s.Command = func(endpoint string, f *wire.ClientFrame) *wire.ServerFrame {
			if endpoint == edgeB && f.GetJoin().GetRoom() == "two" {
				return clienttest.Refusal(&protocol.Error{Code: protocol.Unavailable, RetryAfter: 2000})
			}
			return nil
		}
		c := dial(t, s)
		_, one := join(t, c, "one", client.JoinOptions{})
		_, two := join(t, c, "two", client.JoinOptions{})
		s.Push(edgeA, requestMove(&wire.Reconnect{Endpoints: []string{edgeB}}))
		settle(time.Second) // room one has moved, room two has not
		for range 3 {
			s.Append("one", &wire.Message{})
			s.Append("two", &wire.Message{})
		}
		s.Down(edgeB)
		for range 3 {
			s.Append("one", &wire.Message{})
			s.Append("two", &wire.Message{})
		}
		settle(time.Minute)
		wantSeqs(t, one, upTo(6))
		wantSeqs(t, two, upTo(6))
		if states := two.stateList(); states[len(states)-1].Err != nil || !states[len(states)-1].Joined {
			t.Errorf("room two ended as %+v", states)
		}
	})
}

// If another edge refuses the client permanently, the client must keep its working
// connection.
func TestMoveToAnEdgeThatRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		s.Connect = func(endpoint string, _ *wire.Connect) *wire.ServerFrame {
			if endpoint == edgeB {
				return clienttest.CloseFrame(protocol.CloseVersion, nil)
			}
			return nil
		}
		c := dial(t, s)
		s.Push(edgeA, requestMove(&wire.Reconnect{Endpoints: []string{edgeB}}))
		settle(time.Minute)
		if st := c.State(); st.Phase != client.Connected || st.Endpoint != edgeA {
			t.Errorf("state %+v", st)
		}
	})
}

// A client whose region was down returns when the region is back, without an
// interruption.
func TestClientsReturnToTheirRegion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		s.Endpoints, s.Regions = []string{edgeA, edgeB}, map[string]string{edgeA: "eu", edgeB: "us"}
		c := dial(t, s)
		_, got := join(t, c, "lobby", client.JoinOptions{})
		s.Down(edgeA)
		settle(30 * time.Minute)
		if st := c.State(); st.Phase != client.Connected || st.Endpoint != edgeB {
			t.Fatalf("while its region is down: %+v", st)
		}
		tried := len(s.Dials())
		if tried < 5 || tried > 10 {
			t.Errorf("%d attempts in half an hour: %v", tried, s.Dials())
		}
		before := len(got.stateList())
		s.Up(edgeA)
		var v verdicts
		for i := range 600 {
			if err := c.PublishAsync("lobby", client.Message{Text: fmt.Sprint(i)}, v.take); err != nil {
				t.Fatal(err)
			}
			settle(time.Second)
		}
		wantSeqs(t, got, upTo(600))
		if st := c.State(); st.Endpoint != edgeA || !st.Moved {
			t.Errorf("ten minutes after the region is back: %+v", st)
		}
		for _, st := range got.stateList()[before:] {
			if !st.Joined {
				t.Errorf("the room was disconnected: %+v", st)
			}
		}
		tried = len(s.Dials())
		settle(time.Hour)
		if now := s.Dials(); len(now) != tried {
			t.Errorf("the client is in its region but still dials: %v", now[tried:])
		}
	})
}

// An edge that has lost core responds to pings, but not to publishes.
func TestMoveBoundsWaitForResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		c := dial(t, s)
		join(t, c, "lobby", client.JoinOptions{})
		responded := false
		s.Deliver = func(f *wire.ServerFrame) *wire.ServerFrame {
			if f.GetPublished() != nil && !responded {
				responded = true
				return nil
			}
			return f
		}
		var v verdicts
		publishAll(t, c, "lobby", 1, &v)
		synctest.Wait()
		s.Push(edgeA, requestMove(&wire.Reconnect{Reason: "unavailable", Endpoints: []string{edgeB}}))
		settle(time.Second)
		if acks, errs := v.get(); len(acks) != 1 {
			t.Errorf("a second after the move: acknowledged %v, errors %v", acks, errs)
		}
		wantConnected(t, s, edgeB)
		wantLog(t, s, "lobby", 1)
	})
}
