package monitor_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat/monitor"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A sleeper is a client in a network that drops a connection after a silence of natTimeout.
// The client's next frame creates the connection's state again.
type sleeper struct {
	edge       *edge
	c          *conn
	h          transport.Handler
	natTimeout time.Duration
	deaf       bool // it does not acknowledge heartbeats

	resume   string
	policy   *wire.HeartbeatPolicy
	last     time.Time // when a frame last arrived, in either direction
	beats    int
	seq      uint32 // of the last heartbeat
	pings    int
	policies int           // policies after the first one
	longest  time.Duration // longest silence
	interval time.Duration
	watchdog time.Duration
}

func sleep(t *testing.T, s *edge, user string, hello *wire.HeartbeatHello, natTimeout time.Duration) *sleeper {
	t.Helper()
	c := &conn{}
	return sleepOn(t, s, c, c, user, hello, natTimeout)
}

// sleepOn is sleep for any connection; c is the part of it that stores the frames.
func sleepOn(t *testing.T, s *edge, over transport.Conn, c *conn, user string, hello *wire.HeartbeatHello, natTimeout time.Duration) *sleeper {
	t.Helper()
	z := &sleeper{edge: s, c: c, h: s.Accept(over), natTimeout: natTimeout, last: time.Now()}
	z.h.OnFrame(payloadOf(&wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{Token: user, Network: "wifi", Heartbeat: hello}}}))
	z.look(t)
	if z.policy == nil {
		t.Fatal("not connected")
	}
	return z
}

func (z *sleeper) silence() time.Duration { return time.Since(z.last) }

func (z *sleeper) say(f *wire.ClientFrame) {
	z.last = time.Now()
	z.h.OnFrame(payloadOf(f))
}

func (z *sleeper) join() {
	z.say(&wire.ClientFrame{Id: 7, Command: &wire.ClientFrame_Join{Join: &wire.Join{Room: "lobby"}}})
	synctest.Wait()
}

// look reads the frames that have arrived, and acknowledges them.
func (z *sleeper) look(t *testing.T) {
	t.Helper()
	for _, f := range z.c.take(t) {
		if z.silence() > z.natTimeout {
			continue // the network has dropped the connection, so the frame is lost
		}
		z.longest = max(z.longest, z.silence())
		z.last = time.Now()
		if p := f.GetConnected().GetHeartbeat(); p != nil {
			z.policy, z.resume = p, f.GetConnected().GetResume()
		}
		if p := f.GetHeartbeatPolicy(); p != nil {
			z.policy = p
			z.policies++
		}
		if b := f.GetHeartbeat(); b != nil && !z.deaf {
			z.beats++
			z.seq = b.GetSeq()
			z.policy.IntervalMs, z.policy.WatchdogMs, z.policy.Memory, z.policy.TrialMs = b.GetIntervalMs(), b.GetWatchdogMs(), b.GetMemory(), b.GetTrialMs()
			z.say(heartbeatAck(b.GetSeq()))
		}
	}
	z.interval, z.watchdog = monitor.FromMS(z.policy.GetIntervalMs()), monitor.FromMS(z.policy.GetWatchdogMs())
}

// live simulates the client for the time d.
func (z *sleeper) live(t *testing.T, d time.Duration) {
	t.Helper()
	together(t, d, z)
}

// together simulates several clients for the time d.
func together(t *testing.T, d time.Duration, all ...*sleeper) {
	t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		for _, z := range all {
			z.look(t)
			if z.watchdog > 0 && z.silence() > z.watchdog && !z.deaf {
				z.pings++
				z.say(&wire.ClientFrame{Id: uint64(z.pings + 1), Command: &wire.ClientFrame_Ping{Ping: &wire.Ping{}}})
			}
		}
	}
}

var background = &wire.HeartbeatHello{Background: true}

const patient = 100 * time.Hour // a network that never drops a connection

func TestHeartbeatsGetAsSeldomAsTheNetworkAllows(t *testing.T) {
	need.Tier(t, need.Slow)
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		z := sleep(t, s, "ann", background, patient)
		if z.interval > s.cfg.adaptive.Floor*5 {
			t.Errorf("the first interval is %v, although nothing is known about the network", z.interval)
		}
		z.live(t, time.Hour)
		if z.interval < s.cfg.adaptive.Cap*9/10 {
			t.Errorf("after an hour the interval is %v", z.interval)
		}
		z.live(t, 3*time.Hour)
		if z.interval < s.cfg.adaptive.Cap*9/10 || z.c.closed() != 0 || z.pings > 0 {
			t.Errorf("after 4 hours the interval is %v, closed with %v, the client sent %d pings", z.interval, z.c.closed(), z.pings)
		}
		if int(z.seq) != z.beats {
			t.Errorf("heartbeat %d has the number %d", z.beats, z.seq)
		}
		fixed := int(4 * time.Hour / s.cfg.Heartbeat)
		if z.beats > fixed/20 {
			t.Errorf("%d heartbeats; the fixed rule has %d", z.beats, fixed)
		}
		if saved := s.Heartbeats.Saved(); saved < fixed*6/10 || saved+z.beats > fixed {
			t.Errorf("the metric has %d saved heartbeats of %d", saved, fixed)
		}
		z.h.OnClose(nil)
	})
}

func TestConnectionSurvivesNATExpiry(t *testing.T) {
	need.Tier(t, need.Slow)
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		const natTimeout = 5 * time.Minute
		z := sleep(t, s, "ann", background, natTimeout)
		z.live(t, 3*time.Hour)
		pings := z.pings
		if known := monitor.FromMS(z.policy.GetMemory().GetProvenMs()); pings == 0 || z.c.closed() != 0 || known > natTimeout || known < natTimeout*8/10 {
			t.Errorf("proven silence %v; the client sent %d pings, and was closed with %v", known, pings, z.c.closed())
		}
		if z.policies != pings {
			t.Errorf("%d new policies after %d lost heartbeats", z.policies, pings)
		}
		for what, n := range map[string]int{
			"heartbeats": s.Heartbeats.Heartbeats(), "intervals": s.Heartbeats.Intervals(),
			"losses": s.Heartbeats.Losses("revived"),
		} {
			if n == 0 || what == "losses" && n != pings {
				t.Errorf("the metrics have %d %s", n, what)
			}
		}
		z.live(t, 2*time.Hour)
		if z.pings > pings {
			t.Errorf("the client sent %d more pings afterwards", z.pings-pings)
		}
		z.h.OnClose(nil)
	})
}

// A frame that the client happens to send opens a path for a heartbeat that would have
// been lost. So the ack does not prove that the network had kept the connection.
func TestClientFrameProvesNothing(t *testing.T) {
	skipIfShort(t, "simulates hours")
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		z := sleep(t, s, "ann", background, patient)
		for range 20 {
			var beat *wire.Heartbeat
			for beat == nil {
				time.Sleep(100 * time.Millisecond)
				for _, f := range z.c.take(t) {
					beat = f.GetHeartbeat()
				}
			}
			time.Sleep(s.cfg.adaptive.Floor / 4)
			z.say(heartbeatAck(beat.GetSeq() + 7))
			time.Sleep(100 * time.Millisecond)
			z.say(heartbeatAck(beat.GetSeq()))
			z.c.take(t)
		}
		z.say(&wire.ClientFrame{Id: 9, Command: &wire.ClientFrame_HeartbeatMode{HeartbeatMode: &wire.HeartbeatMode{Background: true}}})
		z.look(t) // the reply has the current policy
		if proven := monitor.FromMS(z.policy.GetMemory().GetProvenMs()); z.policies != 1 || proven > s.cfg.adaptive.Floor {
			t.Errorf("%v is considered proven, after %d policies", proven, z.policies)
		}
		z.h.OnClose(nil)
	})
}

func TestUnresponsiveClientClosesAfterTwoHeartbeats(t *testing.T) {
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		z := sleep(t, s, "ann", background, patient)
		z.deaf = true
		began := time.Now()
		beats := 0
		for z.c.closed() == 0 && time.Since(began) < time.Hour {
			time.Sleep(100 * time.Millisecond)
			beats += z.c.heartbeats(t)
		}
		limit := z.watchdog + s.cfg.HeartbeatTimeout + time.Second
		if took := time.Since(began); z.c.closed() != protocol.CloseHeartbeat || took > limit || took < z.watchdog || beats != 2 {
			t.Errorf("closed with %v after %v and %d heartbeats; the client's watchdog is %v", z.c.closed(), took, beats, z.watchdog)
		}
		z.h.OnClose(nil)
	})
}

func TestWhileSomebodyLooksTheIntervalIsAMinute(t *testing.T) {
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		memory := &wire.HeartbeatMemory{ProvenMs: monitor.MS(20 * time.Minute)}
		z := sleep(t, s, "ann", &wire.HeartbeatHello{Memory: memory}, patient)
		if z.interval > time.Minute || z.interval < 50*time.Second {
			t.Errorf("the interval is %v in the foreground", z.interval)
		}
		mode := func(background bool) {
			z.say(&wire.ClientFrame{Id: 9, Command: &wire.ClientFrame_HeartbeatMode{HeartbeatMode: &wire.HeartbeatMode{Background: background}}})
			z.look(t)
		}
		mode(true)
		if z.interval < 15*time.Minute {
			t.Errorf("the interval is %v in the background, but 20 minutes are proven", z.interval)
		}
		z.live(t, 2*time.Minute)
		mode(false)
		if z.interval > time.Minute {
			t.Errorf("the interval is %v in the foreground again", z.interval)
		}
		before := z.beats
		z.live(t, 10*time.Minute)
		if n := z.beats - before; n < 9 || n > 12 {
			t.Errorf("%d heartbeats in ten minutes", n)
		}
		z.h.OnClose(nil)
	})
}

// hears simulates a client that gets a message at intervals, and sends nothing.
func (z *sleeper) hears(t *testing.T, every, d time.Duration) {
	t.Helper()
	for range d / every {
		time.Sleep(every)
		z.edge.core.publish()
		z.last = time.Now()
		z.look(t)
	}
}

// When a message arrives, the phone's radio is awake. A heartbeat then costs nothing, and
// shows early whether the client is still there.
func TestHeartbeatsComeWithMessages(t *testing.T) {
	skipIfShort(t, "simulates hours")
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		known := knows(20 * time.Minute)
		z := sleep(t, s, "ann", known, patient)
		z.join()
		z.hears(t, time.Second, 10*time.Minute)
		if z.beats < 20 || z.beats > 25 {
			t.Errorf("%d heartbeats in ten minutes with messages, want one every 25 s", z.beats)
		}
		z.live(t, time.Hour)
		before := z.beats
		z.hears(t, time.Second, 10*time.Minute)
		if z.beats-before < 10 {
			t.Errorf("after a silence: only %d heartbeats in ten minutes with messages", z.beats-before)
		}
		z.h.OnClose(nil)
	})
}

// A client that only listens in a slow room must also get heartbeats in the end, although
// no silence is as long as its interval and no message arrives when a heartbeat could be
// sent along with it.
func TestPassiveClientGetsHeartbeat(t *testing.T) {
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		prober := sleep(t, s, "ben", background, patient) // a prober's heartbeats would follow the messages
		defer prober.h.OnClose(nil)
		known := knows(2 * time.Minute)
		z := sleep(t, s, "ann", known, patient)
		z.join()
		time.Sleep(s.cfg.Heartbeat - 5*time.Second)
		for range 10 * time.Minute / s.cfg.Heartbeat {
			together(t, s.cfg.Heartbeat, z, prober)
			s.core.publish()
		}
		if z.beats < 4 {
			t.Errorf("%d heartbeats in ten minutes, want one every two minutes", z.beats)
		}
		z.h.OnClose(nil)
	})
}

func TestReconnectClosesLostConnection(t *testing.T) {
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		old := sleep(t, s, "ann", background, patient)
		other := sleep(t, s, "ben", background, patient)
		for _, user := range []string{"ben", "ann"} {
			c := &conn{}
			h := s.Accept(c)
			h.OnFrame(payloadOf(&wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{
				Token: user, Resume: old.resume, Heartbeat: &wire.HeartbeatHello{Lost: &wire.HeartbeatLoss{How: "silent", IntervalMs: 60_000}},
			}}}))
			if closed := old.c.closed() != 0; closed != (user == "ann") {
				t.Errorf("%s reconnects: ann's old connection was closed with %v", user, old.c.closed())
			}
			h.OnClose(nil)
		}
		if other.c.closed() != 0 {
			t.Errorf("another user's connection was closed with %v", other.c.closed())
		}
		old.h.OnClose(nil)
		other.h.OnClose(nil)
	})
}

// A phone that is silent for minutes is still connected, and a new connection must not
// replace it.
func TestSilentPhoneKeepsItsPlace(t *testing.T) {
	cfg := defaults()
	cfg.PerUser = 1
	bubble(t, cfg, func(t *testing.T, s *edge) {
		z := sleep(t, s, "ann", knows(20*time.Minute), patient)
		z.live(t, 10*time.Minute)
		c := &conn{}
		h := s.Accept(c)
		h.OnFrame(payloadOf(&wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{Token: "ann"}}}))
		if c.closed() != protocol.CloseUserConnections || z.c.closed() != 0 {
			t.Errorf("the second connection was closed with %v, the first with %v", c.closed(), z.c.closed())
		}
		h.OnClose(nil)
		z.h.OnClose(nil)
	})
}

func TestLearningCanBeDisabled(t *testing.T) {
	cfg := defaults()
	cfg.adaptive.Fixed = true
	bubble(t, cfg, func(t *testing.T, s *edge) {
		z := sleep(t, s, "ann", background, patient)
		if z.watchdog != 0 || z.interval != s.cfg.Heartbeat {
			t.Errorf("the policy is %v", z.policy)
		}
		z.live(t, 10*time.Minute)
		if z.beats < 20 {
			t.Errorf("%d heartbeats in ten minutes", z.beats)
		}
		z.h.OnClose(nil)
	})
}
