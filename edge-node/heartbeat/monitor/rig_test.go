package monitor_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/heartbeat/monitor"
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/edge-node/rooms"
	"github.com/barrage-im/barrage/edge-node/routing"
	"github.com/barrage-im/barrage/edge-node/session"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

type config struct {
	session.Config
	adaptive monitor.Config
}

func defaults() config { return config{session.Default(), monitor.Default()} }

// An edge has sessions and their heartbeats, and no connection to core.
type edge struct {
	log bytes.Buffer
	*session.Server
	cfg  config
	core *quietCore
}

// bubble runs an edge in a synctest bubble, where the test controls the time.
func bubble(t *testing.T, cfg config, body func(t *testing.T, s *edge)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		s, link := &edge{cfg: cfg, core: &quietCore{}}, &upstream.Client{}
		o := session.Options{Core: link, Verifier: anybody{}, Revoked: &auth.Revocations{}, Log: slog.New(slog.NewTextHandler(&s.log, nil))}
		var err error
		o.Hub, err = hub.New(hub.Config{JoinTimeout: 24 * time.Hour}, s.core, o.Log, nil)
		must(err)
		defer o.Hub.Close()
		o.Rooms, err = rooms.New(rooms.Limits{}, rooms.Options{Core: link, Hub: o.Hub, Log: o.Log})
		must(err)
		defer o.Rooms.Close()
		o.Heartbeats, err = monitor.Start(cfg.adaptive, monitor.Options{Interval: cfg.Heartbeat, Timeout: cfg.HeartbeatTimeout, Core: link, Log: o.Log})
		must(err)
		defer o.Heartbeats.Close()
		o.Router, err = routing.New(link, "", nil)
		must(err)
		s.Server, err = session.New(cfg.Config, o)
		must(err)
		defer s.Close()
		body(t, s)
	})
}

// anybody takes a token for the name of a user, who may join all rooms.
type anybody struct{}

func (anybody) Verify(_ context.Context, user string) (*auth.Claims, error) {
	return &auth.Claims{User: user, Rooms: []token.Grant{{Pattern: "*", Verbs: []string{token.Join}}}}, nil
}

// A quietCore has one room, whose only messages are those of the test.
type quietCore struct {
	mu   sync.Mutex
	feed upstream.Feed
	head uint64
}

func (c *quietCore) Subscribe(_ string, f upstream.Feed) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.feed = f
	go f.Subscribed(&rpc.Subscribed{Epoch: 1})
}

// publish delivers a message to the room's members.
func (c *quietCore) publish() {
	c.mu.Lock()
	c.head++
	feed, seq := c.feed, c.head
	c.mu.Unlock()
	record := protocol.AppendRecord(nil, seq, 0, nil)
	feed.Block(&rpc.Block{Epoch: 1, First: seq, Count: 1, Records: record, Crc: protocol.CRC(record)})
	synctest.Wait()
}

func (*quietCore) Resubscribe(string)                   {}
func (*quietCore) Unsubscribe(string)                   {}
func (*quietCore) Enter(string, string, string, []byte) {}
func (*quietCore) Exit(string, string)                  {}
func (*quietCore) Crowded(string, bool)                 {}

func (*quietCore) ReadHistory(context.Context, *rpc.HistoryRequest) (*rpc.HistoryPage, error) {
	return nil, errors.ErrUnsupported
}

func (*quietCore) ListMembers(context.Context, *rpc.MembersRequest) (*rpc.MembersResponse, error) {
	return nil, errors.ErrUnsupported
}

func (*quietCore) ReadSettings(context.Context, *rpc.RoomRequest) (*rpc.SettingsResponse, error) {
	return nil, errors.ErrUnsupported
}

func (*quietCore) Head(context.Context, string) (*rpc.HeadResponse, error) {
	return nil, errors.ErrUnsupported
}

// conn is a connection that stores what was sent.
type conn struct {
	mu     sync.Mutex
	frames []byte
	code   protocol.Code
}

func (*conn) Hold(time.Duration) {}

func (c *conn) Info() transport.Info {
	return transport.Info{Transport: "tcp", Remote: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}}
}

func (c *conn) Send(image []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.frames = append(c.frames, image...)
	return nil
}

func (c *conn) CloseWith(_ []byte, code protocol.Code) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.code = code
}

func (c *conn) take(t *testing.T) (frames []*wire.ServerFrame) {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.frames) > 0 {
		payload, rest, err := protocol.NextFrame(c.frames, protocol.MaxServerFrame)
		if err != nil {
			t.Fatal(err)
		}
		c.frames = rest
		f, err := protocol.DecodeServer(protocol.Proto, payload)
		if err != nil {
			t.Fatal(err)
		}
		frames = append(frames, f)
	}
	return frames
}

func payloadOf(f *wire.ClientFrame) []byte {
	payload, _, _ := protocol.NextFrame(protocol.AppendClient(nil, protocol.Proto, f), protocol.MaxClientFrame)
	return payload
}

// skipIfShort skips a test under -short, and says why.
func skipIfShort(t *testing.T, why string) {
	t.Helper()
	if testing.Short() {
		t.Skip(why)
	}
}

// heartbeats removes the frames that were sent, and counts the heartbeats among them.
func (c *conn) heartbeats(t *testing.T) (n int) {
	t.Helper()
	for _, f := range c.take(t) {
		if f.GetHeartbeat() != nil {
			n++
		}
	}
	return n
}

func (c *conn) closed() protocol.Code {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.code
}

func heartbeatAck(seq uint32) *wire.ClientFrame {
	return &wire.ClientFrame{Command: &wire.ClientFrame_HeartbeatAck{HeartbeatAck: &wire.HeartbeatAck{Seq: seq}}}
}

func (*quietCore) WithCurrentEnd(_ string, sanction *rpc.Sanction) *rpc.Sanction { return sanction }

func (*quietCore) AgeOf(string, int64) time.Duration { return 0 }
