package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

const (
	arrivalEvery = 125 * time.Millisecond
	visitLength  = 2 * time.Second
	// residents stay in the lobby of the first edge. They are enough for it to compress batches.
	residents = 40
)

// A churn is the users of a soak. Every user and every room but the lobby has a new name.
type churn struct {
	cluster   *soakCluster
	moderator *client.Client
	stop      func() // returns when all visits have ended

	served, failed atomic.Int64 // visits
	heard          atomic.Int64 // messages, by all residents together
}

func startChurn(t *testing.T, s *soakCluster) *churn {
	t.Helper()
	c := &churn{cluster: s}
	stay := func(config client.Config) *client.Client {
		conn, err := client.Dial(t.Context(), config)
		succeed(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		return conn
	}
	config := c.config("mia", 1, 0)
	signed := s.Sign(t, "mia", token.Claims{Rooms: []token.Grant{{Pattern: "*", Role: protocol.RoleModerator}}})
	config.Token = func(context.Context) (string, error) { return signed, nil }
	c.moderator = stay(config)
	for i := range residents {
		_, err := stay(c.config(fmt.Sprint("resident-", i), 0, 0)).Join(t.Context(), "lobby", client.JoinOptions{}, client.Events{
			OnMessages: func(list []client.Message) { c.heard.Add(int64(len(list))) },
		})
		succeed(t, err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	var visits sync.WaitGroup
	c.stop = func() { cancel(); visits.Wait() }
	t.Cleanup(c.stop)
	visits.Go(func() {
		tick := time.NewTicker(arrivalEvery)
		defer tick.Stop()
		for n := 0; ctx.Err() == nil; n++ {
			<-tick.C
			visits.Go(func() {
				visit := c.visit
				if n%11 == 0 {
					visit = c.vanish
				}
				if err := visit(ctx, n); err == nil {
					c.served.Add(1)
				} else if ctx.Err() == nil && c.failed.Add(1) <= 20 {
					t.Logf("user-%d: %v", n, err)
				}
			})
		}
	})
	return c
}

// check ends the churn. A soak without load proves nothing, but a visit may fail when its edge is killed, or
// when the machine stalls.
func (c *churn) check(t *testing.T, length time.Duration) {
	t.Helper()
	c.stop()
	served, failed, heard := c.served.Load(), c.failed.Load(), c.heard.Load()/residents
	t.Logf("%d users were served, %d were not; a resident has received %d messages", served, failed, heard)
	if served < int64(length/arrivalEvery/2) || failed > served/20 || heard < served/10 {
		t.Error("too few users were served, or too few messages delivered, for a verdict")
	}
}

// config prefers the edge at one place, and uses one of its endpoints.
func (c *churn) config(user string, place, endpoint int) client.Config {
	var endpoints []string
	for _, p := range c.cluster.places {
		endpoints = append(endpoints, p[endpoint])
	}
	return client.Config{
		Endpoints: rotated(endpoints, place), JSON: true, Dialer: &browserDialer{tls: c.cluster.tls},
		Token: func(context.Context) (string, error) { return c.cluster.Token(user) },
	}
}

// endpointOf lets five of seven users take wss, one QUIC and one TCP.
func endpointOf(n int) int { return max(0, n%7-4) }

// visit is one user's stay, in the lobby and in two new rooms. Some lose their connection on the way, some are muted,
// and some leave a room before they close.
func (c *churn) visit(ctx context.Context, n int) error {
	ctx, cancel := context.WithTimeout(ctx, rig.Timeout)
	defer cancel()
	user := fmt.Sprint("user-", n)
	config := c.config(user, n%3, endpointOf(n))
	conn, err := client.Dial(ctx, config)
	if err != nil {
		return err
	}
	defer conn.Close()
	var rooms []*client.Room
	for _, name := range []string{"lobby", fmt.Sprint("talk-", n), fmt.Sprint("silent-", n)} {
		room, err := conn.Join(ctx, name, client.JoinOptions{Recent: 10}, client.Events{})
		if err != nil {
			return fmt.Errorf("join %s: %w", name, err)
		}
		rooms = append(rooms, room)
	}
	lobby, own := rooms[0], rooms[1]
	message := client.Message{Text: strings.Repeat("hello from "+user+". ", 10)}
	_, err = own.Publish(ctx, message)
	errs := []error{err, lobby.React(ctx, rpc.ReactionKinds(nil)[0], 1)}
	switch n % 20 {
	case 0, 5, 10, 15:
		_, err = lobby.Publish(ctx, message)
	case 1, 2: // few, because the audit log grows until it has 10,000 records
		_, err = c.moderator.Moderate(ctx, rooms[n%20-1].Name(), client.Moderation{Action: protocol.Mute, User: user, Duration: 20 * time.Second})
	case 3, 8, 13, 18:
		_ = config.Dialer.(*browserDialer).last.Load().Close() // the client connects again, and resumes
	case 4, 9, 14, 19:
		_, err = own.History(ctx, client.HistoryOptions{})
	}
	select {
	case <-ctx.Done():
	case <-time.After(visitLength):
	}
	if n%2 == 0 {
		errs = append(errs, own.Leave(ctx))
	}
	return errors.Join(append(errs, err)...)
}

// vanish joins a room and answers no heartbeat, like a phone without a signal. The edge has to end the connection.
func (c *churn) vanish(ctx context.Context, n int) error {
	signed, err := c.cluster.Token(fmt.Sprint("user-", n))
	if err != nil {
		return err
	}
	conn, err := transport.Dial(ctx, c.cluster.places[n%2][endpointOf(n)], transport.DialOptions{TLS: c.cluster.tls, Encoding: protocol.JSON, Compress: true})
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	err = errors.Join(
		conn.WriteFrames(protocol.AppendClient(nil, conn.Encoding(), &wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{Token: signed}}})),
		conn.WriteFrames(protocol.AppendClient(nil, conn.Encoding(), &wire.ClientFrame{Id: 2, Command: &wire.ClientFrame_Join{Join: &wire.Join{Room: fmt.Sprint("silent-", n)}}})))
	for joined := false; err == nil; {
		var frame []byte
		if frame, err = conn.ReadFrame(); err != nil && joined {
			return nil
		}
		if f, _ := protocol.DecodeServer(conn.Encoding(), frame); f.GetJoined() != nil {
			joined = true
		}
	}
	return err
}

// A browserDialer requests JSON and compression on WebSocket, as a browser does.
type browserDialer struct {
	tls  *tls.Config
	last atomic.Pointer[transport.ClientConn]
}

func (d *browserDialer) Dial(ctx context.Context, endpoint string) (client.Conn, error) {
	conn, err := transport.Dial(ctx, endpoint, transport.DialOptions{TLS: d.tls, Encoding: protocol.JSON, Compress: true})
	if err != nil {
		return nil, err
	}
	d.last.Store(conn)
	return conn, nil
}
