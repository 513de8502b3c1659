package client_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
)

// An application uses the SDK: it carries out the "app" lines and reports to the player
// what it sees.
type application struct {
	p      *player
	ctx    context.Context //nolint:containedctx // of its calls
	cancel context.CancelFunc
	c      *client.Client
	wg     sync.WaitGroup
	over   bool // the client was closed
	rejoin bool

	mu     sync.Mutex // guards the fields below
	rooms  map[string]*client.Room
	giveUp map[string]context.CancelFunc // ends a room's Join
	screen map[string][]client.Message   // what it shows of each room
}

func begin(t *testing.T, p *player, head line) *application {
	t.Helper()
	a := &application{
		p: p, rejoin: !slices.Contains(head.Needs, "staying_out"),
		rooms: map[string]*client.Room{}, giveUp: map[string]context.CancelFunc{}, screen: map[string][]client.Message{},
	}
	a.ctx, a.cancel = context.WithCancel(context.Background())
	tokens := 0
	cfg := client.Config{
		Endpoints: head.Endpoints, Dialer: p, JSON: true, PublishTimeout: time.Duration(head.Timeout) * time.Millisecond,
		Token: func(context.Context) (string, error) { tokens++; return fmt.Sprint("t", tokens), nil },
		OnState: func(s client.State) {
			if e := (*protocol.Error)(nil); s.Phase == client.Closed && errors.As(s.Err, &e) { // not closed by the application
				a.see("closed", map[string]any{"code": codeOf(s.Err)})
			}
		},
	}
	if cfg.Endpoints == nil {
		cfg.Endpoints = []string{"ws://a/v1/ws"}
	}
	var err error
	a.c, err = client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func (a *application) close() {
	a.cancel()
	a.c.Close()
	a.wg.Wait()
}

func (a *application) do(l line) {
	if l.App == "join" {
		ctx, cancel := context.WithCancel(a.ctx)
		a.mu.Lock()
		a.giveUp[l.Room] = cancel
		a.mu.Unlock()
		a.wg.Go(func() {
			defer cancel()
			a.join(ctx, l)
		})
		return
	}

	a.mu.Lock()
	r := a.rooms[l.Room]
	a.mu.Unlock()

	switch l.App {
	case "publish":
		m := client.Message{Key: l.Key, Text: strings.Repeat(l.Text, max(l.Repeat, 1)), ReplyTo: l.ReplyTo, Traceparent: l.Traceparent}
		done := func(ack client.Ack, err error) { a.verdict(l.As, ack, err) }
		var err error
		if r != nil {
			err = r.PublishAsync(m, done)
		} else {
			err = a.c.PublishAsync(l.Room, m, done)
		}
		if err != nil {
			a.verdict(l.As, client.Ack{}, err)
		}
	case "leave":
		a.mu.Lock()
		delete(a.rooms, l.Room)
		a.giveUp[l.Room]()
		a.mu.Unlock()
		if r != nil {
			a.wg.Go(func() { _ = r.Leave(a.ctx) })
		}
	case "react":
		a.wg.Go(func() { _ = r.React(a.ctx, l.Kind, 1) })
	case "report":
		a.wg.Go(func() { _ = r.Report(a.ctx, l.Seq, l.Reason) })
	case "reconnect":
		a.c.Reconnect()
	case "background":
		a.c.SetBackground(l.On == true)
	default:
		a.p.t.Fatalf("%s: unknown application action %s", l.at, l.App)
	}
}

func (a *application) see(what string, has map[string]any) {
	a.p.mu.Lock()
	defer a.p.mu.Unlock()
	a.p.seen = append(a.p.seen, &seenThing{at: time.Now(), what: what, has: has})
	a.p.happened()
}

func (a *application) shown(room string) []client.Message {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.screen[room])
}

// show updates the screen as the documentation of client.Message says. This SDK keeps no list.
func (a *application) show(room string, m client.Message) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case m.Retracts != 0:
		a.screen[room] = slices.DeleteFunc(a.screen[room], func(earlier client.Message) bool {
			return earlier.Seq == m.Retracts || m.Purge == protocol.PurgeAll || m.Purge == earlier.Sender
		})
	case m.Gone == "":
		a.screen[room] = append(a.screen[room], m)
	}
}

func (a *application) discard(room string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.screen, room)
}

func (a *application) join(ctx context.Context, l line) {
	lost := func(err error, s client.Sanction) {
		a.see("lost", map[string]any{"room": l.Room, "code": codeOf(err), "sanction": sanctionOf(s)})
	}
	user := "" // of the latest state
	recent, _ := l.all["recent"].(float64)
	rate, chosen := l.all["deliver_rate"].(float64)
	r, err := a.c.Join(ctx, l.Room, client.JoinOptions{Recent: int(recent), Samples: !chosen, DeliverRate: uint32(rate), Rejoin: a.rejoin}, client.Events{
		OnMessages: func(ms []client.Message) {
			for _, m := range ms {
				a.show(l.Room, m)
				if m.Retracts == 0 && m.Gone == "" {
					a.see("message", map[string]any{"seq": float64(m.Seq), "text": m.Text, "sender": m.Sender, "epoch": m.Epoch, "live": m.Live})
				}
			}
		},
		OnGap: func(g client.Gap) {
			if g.Reason == "epoch" || g.Reason == "trimmed" {
				a.discard(l.Room)
			}
			a.see("gap", map[string]any{"first": float64(g.First), "last": float64(g.Last), "reason": g.Reason, "epoch": g.Epoch})
		},
		OnPresence: func(m client.Presence) { a.see("presence", map[string]any{"members": float64(m.Members)}) },
		OnSanction: func(s client.Sanction) { a.see("sanction", sanctionOf(s)) },
		OnState: func(s client.RoomState) {
			if s.Reset {
				a.discard(l.Room)
			}
			if s.Reset && s.User != user {
				a.see("reset", map[string]any{"room": l.Room})
			}
			user = cmp.Or(s.User, user) // it is empty while disconnected
			if s.Err != nil {
				lost(s.Err, s.Sanction)
				return
			}
			a.see("rules", map[string]any{
				"slow_mode_ms": float64(s.SlowMode.Milliseconds()), "message_bytes": float64(s.MaxBytes), "role": s.Role, "user": s.User,
				"can":      map[string]any{"publish": s.Can.Publish, "react": s.Can.React, "history": s.Can.History, "members": s.Can.Members, "moderate": s.Can.Moderate},
				"sanction": sanctionOf(s.Sanction),
			})
		},
	})
	if err != nil {
		if ctx.Err() == nil {
			lost(err, client.Sanction{})
		}
		return
	}
	a.mu.Lock()
	a.rooms[l.Room] = r
	a.mu.Unlock()
}

func (a *application) verdict(as string, ack client.Ack, err error) {
	if err == nil {
		a.see("accepted", map[string]any{"publish": as, "seq": float64(ack.Seq), "duplicate": ack.Duplicate, "text": ack.Text})
		return
	}
	has := map[string]any{"publish": as, "code": codeOf(err), "outcome": "refused"}
	if e, ok := errors.AsType[*protocol.Error](err); ok {
		has["seq"] = float64(e.Seq)
	}
	if errors.Is(err, client.ErrOutcomeUnknown) {
		has["outcome"] = "unknown"
	} else if errors.Is(err, client.ErrNotSent) {
		has["outcome"] = "not_sent"
	}
	if errors.Is(err, client.ErrClosed) && a.ctx.Err() != nil {
		return // the test has ended
	}
	a.see("refused", has)
}

func sanctionOf(s client.Sanction) map[string]any {
	has := map[string]any{"action": s.Action, "reason": s.Reason, "by_rights": s.ByRights}
	if !s.Until.IsZero() {
		has["until_ms"] = float64(s.Until.UnixMilli())
	}
	return has
}

func codeOf(err error) string {
	if errors.Is(err, client.ErrUserChanged) {
		return "user_changed"
	}
	if e, ok := errors.AsType[*protocol.Error](err); ok {
		return e.Code.Name()
	}
	return "publish_timeout"
}

// A dialled is the client.Conn that the player simulates.
type dialled struct {
	p        *player
	endpoint string
	at       time.Time
	cond     sync.Cond // guarded by the player's lock

	response chan bool // until the player has responded
	accepted bool
	closed   time.Time // by the client
	taken    bool      // a line has named that
	out      [][]byte  // to the client
	ending   bool      // behind that
	greeted  bool
	welcomed bool             // connect was answered with connected
	open     map[float64]bool // ids without a response
}

// Dial waits for the player's response.
func (p *player) Dial(ctx context.Context, endpoint string) (client.Conn, error) {
	response := make(chan bool, 1)
	d := &dialled{p: p, endpoint: endpoint, at: time.Now(), response: response, open: map[float64]bool{}}
	d.cond.L = &p.mu
	p.mu.Lock()
	if p.down {
		p.attempts++
		p.mu.Unlock()
		return nil, errors.New("connection refused")
	}
	p.dials = append(p.dials, d)
	p.mu.Unlock()
	p.happened()
	select {
	case ok := <-response:
		if !ok {
			return nil, errors.New("connection refused")
		}
		return d, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (d *dialled) ReadFrame() ([]byte, error) {
	d.p.mu.Lock()
	defer d.p.mu.Unlock()
	for len(d.out) == 0 && !d.ending && d.closed.IsZero() {
		d.cond.Wait()
	}
	if len(d.out) == 0 || !d.closed.IsZero() {
		return nil, io.ErrUnexpectedEOF
	}
	frame := d.out[0]
	d.out = d.out[1:]
	return frame, nil
}

func (d *dialled) WriteFrames(image []byte) error {
	d.p.mu.Lock()
	defer d.p.mu.Unlock()
	if d.ending {
		return io.ErrClosedPipe
	}
	for _, raw := range bytes.Split(bytes.TrimSpace(image), []byte("\n")) {
		var f map[string]any
		if err := json.Unmarshal(raw, &f); err != nil {
			return err
		}
		d.takeLocked(f)
	}
	d.p.happened()
	return nil
}

// takeLocked records a frame from the client and checks the rules that always hold.
func (d *dialled) takeLocked(f map[string]any) {
	id, _ := f["id"].(float64)
	delete(f, "id")
	for command, body := range f {
		fault := ""
		switch {
		case (command == "connect") == d.greeted:
			fault = "connect must be the first frame, once"
		case command != "heartbeat_ack" && (id == 0 || d.open[id]):
			fault = "an id must not be 0, and not in use"
		}
		if fault != "" {
			d.p.faults = append(d.p.faults, fmt.Sprintf("%s: %v %v", fault, id, f))
		}
		d.greeted, d.open[id] = true, true
		switch {
		case command == "ping" && d.p.pings == "ignored":
		case command == "ping" && d.p.pings == "":
			d.p.sendLocked(d, id, map[string]any{"pong": map[string]any{"time_ms": "+0"}})
		case command == "history":
			d.p.sendLocked(d, id, map[string]any{"error": map[string]any{"code": 130, "name": "not_found"}})
		default:
			has, _ := body.(map[string]any)
			d.p.frames = append(d.p.frames, &frame{on: d, at: time.Now(), id: id, command: command, body: has, early: command == "join" && !d.welcomed})
		}
	}
}

// end breaks the connection.
func (d *dialled) end() {
	d.p.mu.Lock()
	defer d.p.mu.Unlock()
	d.out, d.ending = nil, true
	d.cond.Broadcast()
}

// Close is called by the client.
func (d *dialled) Close() error {
	d.p.mu.Lock()
	defer d.p.mu.Unlock()
	if d.closed.IsZero() && !d.ending {
		d.closed = time.Now()
		d.cond.Broadcast()
		d.p.happened()
	}
	return nil
}
