package heartbeat

import "time"

// An Observation is what a class learns from a connection. The zero value means nothing.
type Observation struct {
	// Survived and Dead are a bracket that a prober has closed: the longest silence that
	// its connection has survived, and the shortest that it has not. Dead is 0 if it has
	// survived the cap.
	Survived, Dead time.Duration
	// Kept and Lost report whether a member has survived a silence that was considered
	// safe.
	Kept, Lost bool
	// Lived is a silence that the connection has just survived. Limit is one after which
	// a proxy closes it.
	Lived, Limit time.Duration
	// Pause is a silence between two messages that a prober has survived.
	Pause time.Duration
}

// Sent records that a heartbeat is sent after this silence in both directions. Call it
// before Plan.
func (t *Tracker) Sent(silence time.Duration) { t.tried, t.repeated = inMillis(silence), false }

// Counts reports whether a silence that ends now can prove anything. A silence that began
// before an alarm of the class cannot, because the network may have applied its old
// timeout to it.
func (t *Tracker) Counts(silence time.Duration, now time.Time) bool {
	return now.Add(time.Second-silence).Unix() >= int64(t.since)
}

// Unacked records that the ack is late. It returns true if the heartbeat must be
// sent again. If it returns false, the session waits for the client's watchdog, and then
// calls Failed.
func (t *Tracker) Unacked() (repeat bool) {
	repeat = !t.repeated
	t.repeated = true
	return repeat
}

// Acked records that the client has acknowledged the heartbeat. late is the heartbeat's delay by the client's clock,
// or 0 if the client has sent another frame instead of an ack.
func (t *Tracker) Acked(r Rules, late time.Duration, now time.Time) (o Observation) {
	t.late = uint8(min(max(late, 0), maxLate) / time.Second)
	silence := t.tried
	t.tried = 0
	if silence == 0 {
		return Observation{}
	}

	t.survived(r, silence, now)
	if !r.Search { // keep-alives have interrupted the silence
		return Observation{}
	}
	o.Lived = silence.duration()
	if silence < t.proven.times(minJitterFactor) { // too short to confirm the proven silence, even allowing for jitter
		return o
	}

	o.Kept = t.representsClass()
	_, stillSearching := t.probe(r, now)
	if t.prober && !stillSearching && !t.reported {
		t.reported = true
		o.Survived, o.Dead = t.proven.duration(), t.dead.duration()
	}
	return o
}

// representsClass reports whether the connection behaves like its class, so that the class can
// learn from it.
func (t *Tracker) representsClass() bool { return t.prober || t.dead == 0 }

// Failed applies the verdict of a failure. A client that reconnects reports the failure
// of its last connection: then call Begin with what the client has saved, then Failed,
// then Plan.
func (t *Tracker) Failed(r Rules, f Failure, now time.Time) (v Verdict, o Observation) {
	v = f.Classify()
	t.tried = 0
	switch {
	case !v.Dead():
		return v, o
	case v != Disconnected:
		o = t.observeDrop(r, f.Silence, now)
	case f.Unseen && f.Silence >= t.next(r, now, 0).Truncate(time.Millisecond):
		return Suspended, o // a client that has slept past its heartbeat reports the whole interval
	default:
		if f.Unseen {
			// Only the client has seen this disconnect. Such reports confirm a limit only if their silences agree, and never
			// by their number alone.
			t.disconnects = 0
		}
		o = t.onDisconnect(r, f.Silence, now)
	}

	if f.Doubtful {
		t.prober = false
		o = Observation{}
	}
	return v, o
}

// Rebound records that the first packet after a silence came from another port of the
// same address (QUIC), so the NAT had dropped the connection's state. If a ping comes
// from another port because a heartbeat was missed, call only Failed.
func (t *Tracker) Rebound(r Rules, silence time.Duration, now time.Time) Observation {
	t.tried = 0
	return t.observeDrop(r, silence, now)
}

func (t *Tracker) observeDrop(r Rules, silence time.Duration, now time.Time) (o Observation) {
	s := inMillis(min(silence, r.Cap))
	o.Lost = s <= t.proven && t.proven > inMillis(r.Floor) && t.representsClass()
	t.narrowAfterDrop(r, s, now)
	return o
}

// Probe returns the silence to test next on a separate connection (mode SideFlow). ok is
// false if there is nothing to test.
func (t *Tracker) Probe(r Rules, now time.Time) (silence time.Duration, ok bool) {
	if !r.Search || t.mode != SideFlow {
		return 0, false
	}
	s, ok := t.probe(r, now)
	return s.duration(), ok
}

// Probed records whether the separate connection has survived the silence. If it has ended
// before the silence that Probe requests, it was disconnected.
func (t *Tracker) Probed(r Rules, silence time.Duration, alive bool, now time.Time) Observation {
	requested, _ := t.probe(r, now)
	switch {
	case alive:
		t.survived(r, inMillis(silence), now)
		if !r.Search {
			return Observation{}
		}
		return Observation{Lived: silence}
	case inMillis(silence) < requested:
		return t.onDisconnect(r, silence, now)
	}
	return t.observeDrop(r, silence, now)
}
