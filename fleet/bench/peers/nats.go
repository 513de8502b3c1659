package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/barrage-im/barrage/fleet/bench/dialect"
	"github.com/barrage-im/barrage/fleet/bench/lean"
	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/protocol"
)

// retries is how many times a message is sent again, every 250 ms, while its stream has
// no leader.
const retries = 40

// maxPending bounds the unanswered messages of a connection to JetStream.
const maxPending = 1 << 16

func serveNATS(ctx context.Context, c serverConfig, ready func()) error {
	opts := &server.Options{ServerName: c.Name, Host: "127.0.0.1", Port: c.Port, NoLog: true, NoSigs: true}
	if c.Route != 0 {
		opts.Cluster = server.ClusterOpts{Name: "bench", Host: "127.0.0.1", Port: c.Route}
		for _, port := range c.Routes {
			opts.Routes = append(opts.Routes, &url.URL{Scheme: "nats", Host: fmt.Sprintf("127.0.0.1:%d", port)})
		}
	}

	if c.JetStream {
		opts.JetStream = true
		opts.StoreDir = c.Dir
		opts.SyncAlways = c.Sync
		opts.HTTPHost = "127.0.0.1"
		opts.HTTPPort = c.Monitor
	} else {
		opts.Port = -1
		opts.Websocket = server.WebsocketOpts{Host: "127.0.0.1", Port: c.Port, NoTLS: true}
		opts.MaxPending = int64(c.MaxQueue)
	}
	if c.TLS != "" {
		config, err := c.tlsConfig()
		if err != nil {
			return err
		}
		opts.Websocket.NoTLS = false
		opts.Websocket.TLSConfig = config
	}

	s, err := server.NewServer(opts)
	if err != nil {
		return err
	}
	s.Start()
	if !s.ReadyForConnections(10 * time.Second) {
		return errors.New("not ready for connections after 10 s")
	}

	// Core NATS drops messages while a route is missing. Two servers have a pool of routes
	// between them, and one more route for the system account.
	for !c.JetStream && s.NumRoutes() < len(c.Routes)*(server.DEFAULT_ROUTE_POOL_SIZE+1) {
		if err := ledger.Wait(ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}

	ready()
	<-ctx.Done()
	s.Shutdown()
	s.WaitForShutdown()
	return nil
}

// measureNATS measures fan-out over WebSocket.
func measureNATS(ctx context.Context, o options) (Result, error) {
	result := Result{Peer: "nats-server WebSocket", Version: server.VERSION, Note: "core NATS: no order across publishers, no history, no acknowledgement"}
	// The first half of the ports is for clients, and the second half for routes between the servers.
	ports, err := freePorts(ctx, 2*o.servers)
	if err != nil {
		return result, err
	}

	var servers []*process
	for i := range o.servers {
		config := serverConfig{Name: fmt.Sprintf("n%d", i+1), Port: ports[i], TLS: o.tls, MaxQueue: unlimitedQueue}
		if routes := ports[o.servers:]; o.servers > 1 {
			config.Route = routes[i]
			config.Routes = routes[:i]
		}
		s, err := startServer(ctx, "nats", config)
		if err != nil {
			return result, err
		}
		defer s.stop()
		servers = append(servers, s)
	}

	// Confirmations would cost the server a write for each publish, so they are off. A ping confirms the join instead.
	p := &peerProtocol{Dialect: *dialect.NATS, joined: []byte("PONG\r\n")}
	p.Connect = func(_, _ string) string {
		return `CONNECT {"verbose":false,"pedantic":false,"echo":false,"protocol":1}` + "\r\n"
	}
	p.Join = func(room, _ string, _ uint64) string { return dialect.NATS.Join(room, "", 0) + "PING\r\n" }

	result.Report, err = fanout(ctx, o, p, servers)
	return result, err
}

// measureJetStream measures durable publishes to streams with three replicas.
func measureJetStream(ctx context.Context, o options) (Result, error) {
	result := Result{Peer: "nats-server JetStream R3 file", Version: server.VERSION, Note: "sync_interval: always"}
	if !o.sync {
		result.Note = "sync_interval: 2 min (default), acknowledged before fsync"
	}
	if o.retain == 0 {
		result.Note += "; no deduplication"
	}

	dir, err := os.MkdirTemp(o.dir, "barrage-peers-")
	if err != nil {
		return result, err
	}
	defer os.RemoveAll(dir)

	// Three ports for clients, then three for routes, then three for monitoring.
	ports, err := freePorts(ctx, 9)
	if err != nil {
		return result, err
	}

	var servers []*process
	defer func() {
		for _, s := range servers {
			s.stop()
		}
	}()
	for i := range 3 {
		name := fmt.Sprintf("n%d", i+1)
		s, err := startServer(ctx, "nats", serverConfig{
			Name: name, Dir: filepath.Join(dir, name), Port: ports[i], Route: ports[3+i], Routes: ports[3:6], Monitor: ports[6+i], Sync: o.sync, JetStream: true,
		})
		if err != nil {
			return result, err
		}
		servers = append(servers, s)
	}

	run, err := newRun(o, servers, lean.Dialer{})
	if err != nil {
		return result, err
	}
	defer run.Close()

	publishers, err := openStreams(ctx, o, ports[:3], run.Ledger)
	defer func() {
		for _, p := range publishers {
			p.nc.Close()
		}
	}()
	if err != nil {
		return result, err
	}

	if o.retain > 0 {
		return result, turnOver(ctx, o, publishers, servers, result)
	}
	if o.restart {
		err = fillAndKill(ctx, o, publishers, servers, &result)
		return result, err
	}

	err = run.Load(ctx, func(ctx context.Context) {
		var all sync.WaitGroup
		var sent atomic.Int64
		next := func() string { return o.subject(int(sent.Add(1))) }

		// Streams respond in any order, so each outstanding message has its own goroutine.
		for i := range o.outstanding {
			all.Go(func() {
				for ctx.Err() == nil {
					publishers[i%len(publishers)].publish(next(), ledger.Now(), o.size)
				}
			})
		}
		if o.outstanding == 0 && o.rate > 0 {
			ledger.Pace(ctx, o.rate, func(i int, due int64) {
				all.Go(func() { publishers[i%len(publishers)].publish(next(), due, o.size) })
			})
		}
		all.Wait()
	})
	result.Report = o.report(run)
	result.Outstanding = o.outstanding
	return result, err
}

// subject returns the subject of message n. The rooms take turns.
func (o options) subject(n int) string {
	room := n % o.rooms
	return fmt.Sprintf("s%d.%d", room%o.streams, room)
}

// streamPublisher is one connection that publishes.
type streamPublisher struct {
	nc     *nats.Conn
	js     jetstream.JetStream
	ledger *ledger.Ledger
	id     int

	idPrefix string // of the message ids; empty: no deduplication
}

func openStreams(ctx context.Context, o options, ports []int, l *ledger.Ledger) ([]*streamPublisher, error) {
	var publishers []*streamPublisher
	for i := range o.publishers {
		// Each connects to any node, as NATS clients do: they do not search for the
		// leader. So it reaches the stream's leader directly or through one other node.
		nc, err := nats.Connect(fmt.Sprintf("nats://127.0.0.1:%d", ports[i%len(ports)]))
		if err != nil {
			return publishers, err
		}
		p := &streamPublisher{nc: nc, ledger: l, id: l.Publisher(i)}
		publishers = append(publishers, p)
		if p.js, err = jetstream.New(nc, jetstream.WithPublishAsyncMaxPending(maxPending), jetstream.WithPublishAsyncTimeout(drain)); err != nil {
			return publishers, err
		}
	}

	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var group errgroup.Group
	group.SetLimit(16)
	for i := range o.streams {
		group.Go(func() error { return createStream(ctx, publishers[0].js, fmt.Sprintf("s%d", i), o.retain) })
	}
	return publishers, group.Wait()
}

// createStream retries until ctx ends, because the cluster elects its leader first.
func createStream(ctx context.Context, js jetstream.JetStream, name string, retain int) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		_, err := js.CreateStream(attempt, jetstream.StreamConfig{
			Name: name, Subjects: []string{name + ".*"}, Storage: jetstream.FileStorage, Replicas: 3,
			MaxMsgsPerSubject: int64(retain), Duplicates: protocol.KeyWindow,
		})
		if err == nil { // a stream exists before its leader accepts messages
			_, err = js.Publish(attempt, name+".ready", nil)
		}
		cancel()
		if err == nil {
			return nil
		}
		if ledger.Wait(ctx, 200*time.Millisecond) != nil {
			return fmt.Errorf("create stream %s: %w", name, err)
		}
	}
}

// publish sends one message and records its response.
func (p *streamPublisher) publish(subject string, due int64, size int) {
	n := p.ledger.Sent(p.id)
	opts := []jetstream.PublishOpt{jetstream.WithRetryAttempts(retries)}
	if p.idPrefix != "" {
		opts = append(opts, jetstream.WithMsgID(p.idPrefix+strconv.Itoa(int(n))))
	}

	response, err := p.js.PublishAsync(subject, ledger.AppendMessage(nil, p.id, n, due, size), opts...)
	if err != nil {
		p.ledger.Refused(p.id, err.Error())
		return
	}

	select {
	case <-response.Ok():
		p.ledger.Acked(p.id, n, due, ledger.Now())
	case err := <-response.Err():
		p.ledger.Unknown(p.id, n, err.Error())
	}
}
