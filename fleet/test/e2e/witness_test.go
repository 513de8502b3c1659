package e2e

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A witness reads one room with the bare protocol and records exactly what an edge sends. An
// SDK client would hide an edge's faults: if messages are missing or out of order, it
// reconnects and resumes, and its application never notices.
type witness struct {
	load     *rig.Load
	name     string
	room     string
	endpoint string

	epoch string        // owned by run
	seq   atomic.Uint64 // of the message that came last
	joins atomic.Uint64 // how often run has joined

	away sync.Mutex // while it is locked, run does not connect

	mu   sync.Mutex // guards the field below
	conn *transport.ClientConn
}

// startWitnesses adds a witness for every room at every endpoint, and returns when all
// of them have joined.
func startWitnesses(t *testing.T, l *rig.Load) []*witness {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var all []*witness
	var runs sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		for _, w := range all {
			w.disconnect()
		}
		runs.Wait()
	})
	for _, room := range l.Rooms {
		for i, endpoint := range l.Cluster.Endpoints {
			w := &witness{load: l, name: fmt.Sprintf("witness-%s-%d", room, i), room: room, endpoint: endpoint}
			all = append(all, w)
			l.History.Add(history.Event{Kind: history.Join, Client: w.name, Room: room})
			runs.Go(func() { w.run(ctx) })
		}
	}
	for _, w := range all {
		w.awaitJoins(t, 1)
	}
	return all
}

// awaitJoins waits until the witness has joined its room a number of times.
func (w *witness) awaitJoins(t *testing.T, joins uint64) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	defer cancel()
	rig.Eventually(t, ctx, w.name+" joins", func() error {
		if w.joins.Load() < joins {
			return fmt.Errorf("%s has not answered its join", w.endpoint)
		}
		return nil
	})
}

// miss keeps the witness disconnected while a number of messages are acknowledged, and waits until it has resumed.
func (w *witness) miss(t *testing.T, messages int64) {
	t.Helper()
	joins := w.joins.Load()

	func() {
		w.away.Lock()
		defer w.away.Unlock()
		w.disconnect()
		w.load.Progress(t, messages)
	}()

	w.awaitJoins(t, joins+1)
}

// disconnect drops the connection, as a broken network would.
func (w *witness) disconnect() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.conn != nil {
		_ = w.conn.Close()
	}
}

// run connects and resumes, again and again.
func (w *witness) run(ctx context.Context) {
	for ctx.Err() == nil {
		_ = w.session(ctx) // how it ended does not matter: the next one resumes
		select {
		case <-ctx.Done():
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// session is one connection, from its dial to its end.
func (w *witness) session(ctx context.Context) error {
	credential, err := w.load.Cluster.Token(w.name)
	if err != nil {
		return err
	}
	dial, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	w.away.Lock()
	conn, err := transport.Dial(dial, w.endpoint, transport.DialOptions{})
	w.away.Unlock()
	if err != nil {
		return err
	}
	defer conn.Close()
	w.mu.Lock()
	w.conn = conn
	w.mu.Unlock()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	join := &wire.Join{Room: w.room}
	if w.joins.Load() > 0 {
		since := w.seq.Load()
		join.Epoch, join.Since = w.epoch, &since
	}
	hello := protocol.AppendClient(nil, protocol.Proto, &wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{Token: credential}}})
	hello = protocol.AppendClient(hello, protocol.Proto, &wire.ClientFrame{Id: 2, Command: &wire.ClientFrame_Join{Join: join}})
	if err := conn.WriteFrames(hello); err != nil {
		return err
	}
	for {
		b, err := conn.ReadFrame()
		if err != nil {
			return err
		}
		frame, err := protocol.DecodeServer(protocol.Proto, b)
		if err != nil {
			return err
		}
		if err := w.hear(conn, frame); err != nil {
			return err
		}
	}
}

// hear handles one server frame and advances the position as in docs/reference/protocol.md, section 4,
// except that it stays connected if messages are missing.
func (w *witness) hear(conn *transport.ClientConn, frame *wire.ServerFrame) error {
	switch {
	case frame.GetError() != nil:
		return protocol.FromWire(frame.GetError())
	case frame.GetJoined() != nil:
		joined := frame.GetJoined()
		if g := joined.GetGap(); g != nil {
			w.gap(g)
		}
		switch {
		case len(joined.GetMessages()) > 0:
			w.take(joined.GetEpoch(), joined.GetMessages())
		case joined.GetRecovered():
		case joined.GetGap().GetLast() > 0:
			w.seq.Store(joined.GetGap().GetLast())
		default:
			w.seq.Store(joined.GetHead())
		}
		w.epoch = joined.GetEpoch()
		w.joins.Add(1)
	case frame.GetBatch() != nil:
		w.take(frame.GetBatch().GetEpoch(), frame.GetBatch().GetMessages())
	case frame.GetGap() != nil:
		g := frame.GetGap()
		w.gap(g)
		w.epoch = g.GetEpoch()
		w.seq.Store(g.GetLast())
	case frame.GetHeartbeat() != nil:
		return conn.WriteFrames(protocol.AppendClient(nil, protocol.Proto,
			&wire.ClientFrame{Command: &wire.ClientFrame_HeartbeatAck{HeartbeatAck: &wire.HeartbeatAck{}}}))
	}
	return nil
}

func (w *witness) take(epoch string, list []*wire.Message) {
	for _, m := range list {
		if epoch == w.epoch && m.GetSeq() <= w.seq.Load() {
			continue // a server may send a message twice
		}
		w.load.History.Add(history.Event{Kind: history.Deliver, Client: w.name, Room: w.room, Epoch: epoch, Seq: m.GetSeq(), ID: m.GetText()})
		w.epoch = epoch
		w.seq.Store(m.GetSeq())
	}
}

func (w *witness) gap(g *wire.Gap) {
	w.load.History.Add(history.Event{Kind: history.Gap, Client: w.name, Room: w.room, Epoch: g.GetEpoch(), First: g.GetFirst(), Last: g.GetLast(), Reason: g.GetReason()})
}
