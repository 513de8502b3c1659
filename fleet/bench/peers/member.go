package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barrage-im/barrage/fleet/bench/lean"
	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/proc"
)

// A dialect describes the differences between the protocols of the servers. The generator
// needs no more, because it finds messages by their markers.
type dialect struct {
	quic        bool // instead of WebSocket
	path        string
	subprotocol string
	op          byte
	hello       func(room string) []byte              // joins the room
	resume      func(room string, last uint32) []byte // joins it again; the response has the missed messages
	ready       []byte                                // part of the response that confirms the join
	ping, pong  []byte                                // the server's ping, and the response that it requires
	publish     func(room string, text []byte) []byte
}

func (d dialect) frame(payload []byte) []byte {
	if d.quic {
		return protocol.AppendFrame(nil, payload)
	}
	return lean.AppendFrame(nil, d.op, payload)
}

// quote returns text as a JSON string.
func quote(text []byte) []byte {
	quoted, _ := json.Marshal(string(text)) // a string always marshals
	return quoted
}

// member is one connection that listens.
type member struct {
	d      dialect
	dialer lean.Dialer
	target *url.URL
	room   string
	track  *ledger.Track // nil for a publisher
	lost   *atomic.Uint64
	batch  []ledger.Delivery
	last   uint32 // number of the last message received

	// The fields below belong to the current connection.
	conn  *lean.Conn
	tail  []byte        // the end of a payload that may be the beginning of a marker
	in    chan struct{} // closed when the join is confirmed
	isIn  bool
	ended chan struct{}
}

// Consume implements lean.Handler.
func (m *member) Consume(c *lean.Conn, data []byte) (used int, err error) {
	m.batch = m.batch[:0]
	each := func(payload []byte) error {
		if !m.isIn && bytes.Contains(payload, m.d.ready) {
			m.isIn = true
			close(m.in)
		}
		if len(m.d.ping) > 0 && bytes.HasPrefix(payload, m.d.ping) {
			if err := c.Write(m.d.frame(m.d.pong)); err != nil {
				return err
			}
		}
		m.scan(payload)
		return nil
	}

	if m.d.quic {
		used = len(data)
		err = each(data)
	} else {
		used, err = lean.Messages(data, c.Write, each)
	}

	if m.track != nil && len(m.batch) > 0 {
		m.track.Deliver(m.batch, ledger.Now())
		m.last = m.batch[len(m.batch)-1].N
	}
	return used, err
}

// scan searches for markers. Payloads are parts of a stream, so a marker may begin in one
// and end in the next.
func (m *member) scan(payload []byte) {
	if len(m.tail) > 0 {
		payload = append(m.tail, payload...)
		m.tail = nil
	}

	for {
		i := bytes.IndexByte(payload, '~')
		if i < 0 {
			return
		}
		payload = payload[i:]
		if len(payload) < ledger.MarkerSize {
			m.tail = bytes.Clone(payload)
			return
		}
		if publisher, n, sent, ok := ledger.ParseMarker(payload); ok {
			m.batch = append(m.batch, ledger.Delivery{Publisher: publisher, N: n, Sent: sent})
			payload = payload[ledger.MarkerSize:]
		} else {
			payload = payload[1:]
		}
	}
}

// Closed implements lean.Handler.
func (m *member) Closed(err error) {
	if !errors.Is(err, lean.ErrClosed) {
		m.lost.Add(1)
	}
	close(m.ended)
}

// connect joins the member's room, or resumes if the member has been connected before.
func (m *member) connect(ctx context.Context, loop *lean.Loop) error {
	hello := m.d.hello(m.room)
	if m.conn != nil {
		hello = m.d.resume(m.room, m.last)
	}

	nc, rest, err := m.dialer.Open(ctx, m.target, 0)
	if err != nil {
		return err
	}

	m.tail = nil
	m.isIn = false
	m.in = make(chan struct{})
	m.ended = make(chan struct{})
	if m.conn, err = loop.Add(nc, rest, m); err != nil {
		return err
	}
	if err := m.conn.Write(m.d.frame(hello)); err != nil {
		return err
	}

	select {
	case <-m.in:
		return nil
	case <-m.ended:
		return errors.New("the connection ended before the join was confirmed")
	case <-ctx.Done():
		return ctx.Err()
	}
}

func connectAll(ctx context.Context, loop *lean.Loop, members []*member) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(32) // as in "barrage bench"
	for _, m := range members {
		group.Go(func() error { return m.connect(ctx, loop) })
	}
	return group.Wait()
}

// storm disconnects all members, and returns how long they take to resume.
func storm(ctx context.Context, loop *lean.Loop, members []*member) (ms float64, err error) {
	for _, m := range members {
		m.conn.Disconnect()
	}
	for _, m := range members {
		<-m.ended
	}

	disconnectedAt := time.Now()
	err = connectAll(ctx, loop, members)
	return time.Since(disconnectedAt).Seconds() * 1e3, err
}

func roomName(i int) string { return fmt.Sprintf("room%d", i) }

// fanout connects the members of all rooms and one publisher for each server. It publishes to the
// rooms in turn, and fills in result with what the joins and deliveries cost the servers.
func fanout(ctx context.Context, o options, d dialect, servers []*process, result *Result) error {
	loop, err := lean.NewLoop()
	if err != nil {
		return err
	}
	defer loop.Close()

	l := ledger.New()
	for room := range o.rooms {
		l.Publisher(room) // the ledger numbers publishers from 0, so a publisher's id equals its room
	}

	scheme := "ws"
	if d.quic {
		scheme = "quic"
	} else if o.tls != "" {
		scheme = "wss"
	}
	dialer := lean.Dialer{Subprotocol: d.subprotocol}
	if o.resumeTLS {
		dialer.TLS = lean.Resuming()
	}

	emptyUsage, err := proc.Read(pidsOf(servers))
	if err != nil {
		return err
	}

	// The first len(servers) members are the publishers, in the order of their servers.
	var lost atomic.Uint64
	var members []*member
	addMember := func(server int, room string, track *ledger.Track) {
		target := &url.URL{Scheme: scheme, Host: loopback(servers[server%len(servers)].config.Port), Path: d.path}
		members = append(members, &member{d: d, dialer: dialer, target: target, room: room, track: track, lost: &lost})
	}

	for server := range servers {
		addMember(server, "publisher", nil) // a room without messages, so that the publisher receives nothing
	}

	// By default, a member connects to the server of its room's publisher. With --remote, it uses the next server.
	for i := range o.rooms * o.members {
		room := i % o.rooms
		server := room
		if o.remote {
			server++
		}
		addMember(server, roomName(room), l.Member(room))
	}

	if err := connectAll(ctx, loop, members); err != nil {
		return fmt.Errorf("connect members: %w", err)
	}
	joinedUsage, err := proc.Read(pidsOf(servers))
	if err != nil {
		return err
	}

	if len(servers) > 1 { // nothing confirms that a subscription has reached the other servers
		if err := ledger.Wait(ctx, time.Second); err != nil {
			return err
		}
	}

	// A storm begins after a quarter of the measurement, and leaves the publishers connected.
	var storming errgroup.Group
	if o.storm {
		storming.Go(func() (err error) {
			if err = ledger.Wait(ctx, o.warmup+o.duration/4); err == nil {
				result.Storm.LiveMS, err = storm(ctx, loop, members[len(servers):])
			}
			return err
		})
	}

	var publishErr error
	bytesBefore := loop.Received()
	err = measure(ctx, o, l, servers, result, func(ctx context.Context) {
		if o.rate <= 0 {
			return
		}
		ledger.Pace(ctx, o.rate, func(i int, due int64) {
			room := i % o.rooms
			messageNumber := l.Sent(room)
			text := ledger.AppendMessage(nil, room, messageNumber, due, o.size)
			if err := members[room%len(servers)].conn.Write(d.frame(d.publish(roomName(room), text))); err != nil {
				publishErr = err
				l.Refused(room, err.Error())
				return
			}
			// This protocol has no acknowledgements: all messages sent are expected to
			// arrive.
			l.Acked(room, messageNumber, due, ledger.Now())
		})
	})
	err = errors.Join(err, storming.Wait())

	if result.Delivered > 0 && !o.storm {
		result.BytesPerDelivery = (float64(loop.Received()) - float64(bytesBefore)) / float64(result.Delivered)
	}
	result.Rate = o.rate
	result.CPUPerAck = 0 // the acknowledgements in the ledger did not come from the server
	result.CPUPerJoin = []float64{(joinedUsage.CPU - emptyUsage.CPU).Seconds() * 1e6 / float64(len(members))}
	result.RSSPerConnection = (float64(result.ServerRSS) - float64(emptyUsage.RSS)) / float64(len(members))

	if n := lost.Load(); n > 0 {
		result.Problems = append(result.Problems, fmt.Sprintf("%d connections broke", n))
	}
	if publishErr != nil {
		return fmt.Errorf("publish: %w", publishErr)
	}
	return err
}
