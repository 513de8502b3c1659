package client_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A player runs the lines of one test in protocol/testdata/behaviour.
type player struct {
	t     *testing.T
	app   *application
	pings string

	// Owned by the test's goroutine.
	at     string    // the line
	base   time.Time // when the previous line was done
	last   *frame    // the last frame that a "client" line has matched
	named  map[string]*frame
	values map[string]string // of $names

	changed chan struct{} // receives a value when something has happened

	mu       sync.Mutex // guards everything below
	down     bool
	attempts int // while down
	dials    []*dialled
	frames   []*frame // frames that no line has matched yet
	seen     []*seenThing
	faults   []string
}

// A frame is a frame that the client has sent.
type frame struct {
	on      *dialled
	at      time.Time
	id      float64
	command string
	body    map[string]any
	early   bool // a join that did not wait for connected
}

// isBuffered reports whether an edge would not look at the frame yet, because it has not accepted the connection.
func (f *frame) isBuffered() bool { return f.early && !f.on.welcomed }

// A seenThing is an event that the application received.
type seenThing struct {
	at   time.Time
	what string
	has  map[string]any
}

func play(t *testing.T, head line, lines []line) {
	p := &player{
		t: t, pings: head.Pings, at: head.at, base: time.Now(), named: map[string]*frame{}, values: map[string]string{}, changed: make(chan struct{}, 1),
	}
	p.app = begin(t, p, head)
	defer p.app.close()
	for _, l := range lines {
		p.at = l.at
		p.line(l)
	}
	p.quiet()
}

func (p *player) line(l line) {
	synctest.Wait() // for the effects of earlier lines
	low, high := 0, 100
	if len(l.Within) == 2 {
		low, high = l.Within[0], l.Within[1]
	}
	switch {
	case l.App != "":
		p.app.do(l)
	case l.Dial != nil:
		p.dial(l, low, high)
	case l.Client != nil:
		p.client(l, low, high)
	case l.Reply != nil:
		f := p.last
		if l.To != "" {
			f = p.named[l.To]
		}
		p.send(f.on, f.id, l.Reply, l.And)
	case l.Server != nil:
		p.send(p.on(l), 0, l.Server, l.And)
	case l.Cut:
		p.on(l).end()
	case l.Down != nil:
		p.setDown(l)
	case l.Closes:
		on := p.on(l)
		p.await(low, high, "the client closes the connection", func() (time.Time, bool) {
			defer func() { on.taken = on.taken || !on.closed.IsZero() }()
			return on.closed, !on.closed.IsZero()
		})
	case l.Sees != "":
		p.sees(l, low, high)
	case l.Shows != nil:
		p.shows(l)
	case l.Wait > 0:
		time.Sleep(time.Until(p.base.Add(time.Duration(l.Wait) * time.Millisecond)))
		p.quiet()
		p.base = time.Now()
	default:
		p.t.Fatalf("%s: unknown kind of line: %v", p.at, l.all)
	}
}

func (p *player) setDown(l line) {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if l.Attempts != nil && (p.attempts < l.Attempts[0] || p.attempts > l.Attempts[1]) {
		p.t.Fatalf("%s: the client made %d attempts, want %v", p.at, p.attempts, l.Attempts)
	}
	p.down = *l.Down
	p.attempts = 0
}

// await waits until find returns when something happened, and checks that time. find runs
// with the player locked.
func (p *player) await(low, high int, what string, find func() (time.Time, bool)) {
	p.t.Helper()
	from, to := p.base.Add(time.Duration(low)*time.Millisecond), p.base.Add(time.Duration(high)*time.Millisecond)
	timer := time.NewTimer(time.Until(to))
	defer timer.Stop()
	for over := false; ; {
		synctest.Wait()
		p.mu.Lock()
		at, ok := find()
		state := ""
		if !ok && over {
			state = p.leftLocked()
		}
		p.mu.Unlock()
		switch {
		case ok && low > 0 && at.Before(from):
			p.t.Fatalf("%s: after %v, not within %d to %d ms: %s", p.at, at.Sub(p.base), low, high, what)
		case ok && at.After(to), over && !ok:
			p.t.Fatalf("%s: not within %d to %d ms: %s%s", p.at, low, high, what, state)
		case ok:
			if at.After(p.base) {
				p.base = at
			}
			return
		}
		select {
		case <-p.changed:
		case <-timer.C:
			over = true
		}
	}
}

// quiet fails the test if something has happened that no line expects.
func (p *player) quiet() {
	p.t.Helper()
	synctest.Wait()
	p.mu.Lock()
	left := p.leftLocked()
	p.mu.Unlock()
	if left != "" {
		p.t.Fatalf("%s: unexpected:%s", p.at, left)
	}
}

func (p *player) leftLocked() string {
	var left []string
	for _, d := range p.dials {
		if !d.taken && (d.response != nil || !d.closed.IsZero()) {
			left = append(left, fmt.Sprintf("a connection to %s was opened, or closed by the client", d.endpoint))
		}
	}
	for _, f := range p.frames {
		if !f.isBuffered() {
			left = append(left, fmt.Sprintf("the client sent %s %v after %v", f.command, f.body, f.at.Sub(p.base)))
		}
	}
	over := slices.ContainsFunc(p.seen, func(s *seenThing) bool { return s.what == "closed" }) || p.app.over
	for _, s := range p.seen {
		if !slices.Contains(passing, s.what) && (s.what != "lost" || !over) {
			left = append(left, fmt.Sprintf("the application saw %s %v", s.what, s.has))
		}
	}
	left = append(left, p.faults...)
	if len(left) == 0 {
		return ""
	}
	return "\n\t" + strings.Join(left, "\n\t")
}

func (p *player) dial(l line, low, high int) {
	p.t.Helper()
	p.await(low, high, fmt.Sprintf("the client dials %v", l.Dial), func() (time.Time, bool) {
		for _, d := range p.dials {
			if d.response == nil {
				continue
			}
			if other := l.Dial != true && l.Dial != d.endpoint; other && l.Meanwhile == nil {
				p.faults = []string{"it dials " + d.endpoint}
				return d.at, false
			} else if !other {
				d.response <- !l.Refused
				d.response, d.accepted = nil, !l.Refused
				return d.at, true
			}
			d.response <- true
			d.response, d.taken = nil, true
		}
		// Clients that dial another address are accepted, and disconnected at once.
		for _, f := range p.frames {
			if f.on.taken && f.command == "connect" && f.on.closed.IsZero() {
				p.sendLocked(f.on, f.id, l.Meanwhile.(map[string]any))
				f.on.ending = true
			}
		}
		p.frames = slices.DeleteFunc(p.frames, func(f *frame) bool { return f.on.taken })
		return time.Time{}, false
	})
}

func (p *player) client(l line, low, high int) {
	p.t.Helper()
	var command string
	for command = range l.Client {
	}
	p.await(low, high, fmt.Sprintf("the client sends %v", l.Client), func() (time.Time, bool) {
		for {
			i := slices.IndexFunc(p.frames, func(f *frame) bool {
				return f.command == command && (l.Early == true || !f.isBuffered()) && (l.On == nil || f.on == p.on(l))
			})
			if i < 0 {
				return time.Time{}, false
			}
			f := p.frames[i]
			if l.Early != nil && l.Early != f.early {
				p.faults = []string{fmt.Sprintf("%s: early is %v", command, f.early)}
				return f.at, false
			}
			if wrong := p.compare(l.Client[command], f.body, command); wrong != "" {
				if l.Meanwhile == nil {
					p.faults = []string{wrong}
					return f.at, false
				}
				p.frames = slices.Delete(p.frames, i, i+1)
				p.sendLocked(f.on, f.id, l.Meanwhile.(map[string]any))
				continue
			}
			p.frames = slices.Delete(p.frames, i, i+1)
			p.last = f
			if l.As != "" {
				p.named[l.As] = f
			}
			return f.at, true
		}
	})
}

// inOrder are the events that an application sees in the order of the room.
var inOrder = []string{"message", "gap"}

// passing are the events that no line needs to name.
var passing = []string{"presence", "rules", "sanction"}

func (p *player) shows(l line) {
	p.t.Helper()
	var seqs []uint64
	for _, m := range p.app.shown(l.Room) {
		if l.Epoch != "" && m.Epoch != l.Epoch {
			p.t.Fatalf("%s: the application shows %d of the epoch %q, want only %q", p.at, m.Seq, m.Epoch, l.Epoch)
		}
		seqs = append(seqs, m.Seq)
	}
	if !slices.Equal(seqs, l.Shows) {
		p.t.Fatalf("%s: the application shows %v, want %v", p.at, seqs, l.Shows)
	}
}

func (p *player) sees(l line, low, high int) {
	p.t.Helper()
	want := map[string]any{}
	for name, value := range l.all {
		if name != "sees" && name != "within" {
			want[name] = value
		}
	}
	p.await(low, high, fmt.Sprintf("the application sees %s %v", l.Sees, want), func() (time.Time, bool) {
		for {
			i := slices.IndexFunc(p.seen, func(s *seenThing) bool {
				return s.what == l.Sees && (want["publish"] == nil || s.has["publish"] == want["publish"]) ||
					slices.Contains(inOrder, l.Sees) && slices.Contains(inOrder, s.what)
			})
			if i < 0 {
				return time.Time{}, false
			}
			s := p.seen[i]
			wrong := p.compare(want, s.has, s.what)
			if s.what != l.Sees {
				wrong = s.what + " was first"
			}
			if wrong != "" && !slices.Contains(passing, s.what) {
				p.faults = []string{wrong}
				return s.at, false
			}
			p.seen = slices.Delete(p.seen, i, i+1)
			if wrong == "" { // otherwise it was a state that has changed since
				p.app.over = p.app.over || s.what == "closed"
				return s.at, true
			}
		}
	})
}

// compare describes the difference between has and want, or returns "".
func (p *player) compare(want, has any, path string) string {
	wrong := fmt.Sprintf("%s is %v, not %v", path, has, want)
	switch w := want.(type) {
	case map[string]any:
		m, _ := has.(map[string]any)
		for name, value := range w {
			if wrong := p.compare(value, m[name], path+"."+name); wrong != "" {
				return wrong
			}
		}
		return ""
	case nil:
		if has != nil && has != 0.0 && has != "" && has != false {
			return wrong
		}
		return ""
	case []any:
		low, between := w[0].(float64)
		n, _ := has.(float64)
		if between && low <= n && n <= w[1].(float64) || !between && slices.Contains(w, has) {
			return ""
		}
		return wrong
	case string:
		text, _ := has.(string)
		if !strings.HasPrefix(w, "$") {
			break
		}
		for name, value := range p.values {
			if (name == w) != (value == text) {
				return fmt.Sprintf("%s is %q, and %s was %q", path, text, name, value)
			}
		}
		p.values[w] = text
		if text == "" {
			return path + " is empty"
		}
		return ""
	}
	if has == want || has == nil && (want == 0.0 && path != "join.since" || want == false || want == "") {
		return ""
	}
	return wrong
}

// on returns the connection that a line refers to.
func (p *player) on(l line) *dialled {
	var there []*dialled
	for _, d := range p.dials {
		if d.accepted {
			there = append(there, d)
		}
	}
	if n, ok := l.On.(float64); ok && l.App == "" {
		return there[int(n)-1]
	}
	return there[len(there)-1]
}

// send sends a frame, and the push behind it if there is one. A client.Conn delivers single frames, so the tests of package
// transport check how a WebSocket message is split.
func (p *player) send(on *dialled, id float64, body, push map[string]any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sendLocked(on, id, body)
	if push != nil {
		p.sendLocked(on, 0, push)
	}
}

// sendLocked sends a frame from the server and fills in its times.
func (p *player) sendLocked(on *dialled, id float64, body map[string]any) {
	raw, _ := json.Marshal(body)
	var f map[string]any
	_ = json.Unmarshal(raw, &f)
	fill(f)
	if id != 0 {
		f["id"] = id
		delete(on.open, id)
	}
	raw, _ = json.Marshal(f)
	on.out = append(on.out, raw)
	on.welcomed = on.welcomed || body["connected"] != nil
	on.ending = on.ending || body["close"] != nil
	on.cond.Signal()
}

func fill(m map[string]any) {
	for name, value := range m {
		switch v := value.(type) {
		case map[string]any:
			fill(v)
		case string:
			var after int64
			if n, _ := fmt.Sscanf(v, "+%d", &after); n == 1 && strings.HasSuffix(name, "_ms") {
				m[name] = time.Now().UnixMilli() + after
			}
		}
	}
}

func (p *player) happened() {
	select {
	case p.changed <- struct{}{}:
	default:
	}
}
