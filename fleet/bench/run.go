package bench

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"

	"golang.org/x/sync/errgroup"

	"github.com/barrage-im/barrage/fleet/bench/lean"
	"github.com/barrage-im/barrage/fleet/bench/loadgen"
	"github.com/barrage-im/barrage/fleet/bench/soak"
	"github.com/barrage-im/barrage/protocol/client"
)

// readers is how many rooms are read back at the same time.
const readers = 4

// A run is one benchmark of Barrage: the generator's members, and publishers on the Go SDK.
type run struct {
	*loadgen.Run
	opt    options
	tokens *soak.Issuer

	publishers []*publisher
	clients    []*client.Client

	// Only the mode idle measures these.
	emptyRSS uint64    // the resident bytes of the servers before the members connect
	joinCPU  []float64 // µs for each member, by server process
}

func newRun(opt options, stderr io.Writer) (*run, error) {
	if opt.Prefix == "" {
		opt.Prefix = "bench-" + rand.Text()[:6] + "-"
	}
	opt.Tokens.Rooms = opt.Prefix + "*"
	tokens, err := soak.NewIssuer(opt.Tokens)
	if err != nil {
		return nil, err
	}

	dialer := lean.Dialer{Spread: opt.Spread, Subprotocol: "barrage.v1." + opt.encoding.String(), Compress: opt.Compress}
	dialer.TLS = &tls.Config{}
	if opt.ResumeTLS {
		dialer.TLS = lean.Resuming()
	}
	dialer.TLS.RootCAs = opt.roots

	generator, err := loadgen.New(loadgen.Options{
		Dialer: dialer, Parallel: opt.Parallel, PIDs: opt.pids,
		Warmup: opt.Warmup, Duration: opt.Duration, Drain: opt.Drain, Progress: stderr,
	})
	if err != nil {
		return nil, err
	}
	return &run{Run: generator, opt: opt, tokens: tokens}, nil
}

func (r *run) close() {
	for _, c := range r.clients {
		c.Close() // the report is complete, so errors no longer matter
	}
	r.Close()
}

// open adds everybody to the ledger. Then it connects the members before the publishers,
// so that every member receives every message.
func (r *run) open(ctx context.Context) error {
	for range r.opt.Publishers {
		for room := range r.opt.Rooms {
			r.publishers = append(r.publishers, &publisher{run: r, Publisher: loadgen.NewPublisher(r.Ledger, room, r.opt.Size)})
		}
	}
	for n := range r.opt.allMembers() {
		r.addMember(n)
	}
	for i, p := range r.publishers {
		// With --read-back, only the first publisher of each room reads the messages.
		if r.opt.publishersJoin() || r.opt.ReadBack && i < r.opt.Rooms {
			p.track = r.Ledger.Member(i % r.opt.Rooms)
		}
	}

	if err := r.ConnectMembers(ctx); err != nil {
		return fmt.Errorf("connect members: %w", withAdvice(err))
	}

	for first := 0; first < len(r.publishers); {
		n := r.publishersOfNextClient(first)
		rooms := make([]string, n)
		for i := range rooms {
			rooms[i] = r.roomName((first + i) % r.opt.Rooms)
		}
		if err := r.openClient(ctx, len(r.clients), rooms, r.publishers[first:first+n]); err != nil {
			return err
		}
		first += n
	}
	return nil
}

// publishersOfNextClient returns how many publishers, from first on, share the next connection.
func (r *run) publishersOfNextClient(first int) int {
	switch {
	case r.opt.Connections > 0:
		return (len(r.publishers) - first) / (r.opt.Connections - len(r.clients))
	case r.opt.mode == "publish":
		return 1
	default:
		// The publishers are listed room by room, in rounds. Stop at the end of a round, so that no connection has a room twice.
		return min(roomsPerClient, r.opt.Rooms-first%r.opt.Rooms)
	}
}

// withAdvice adds advice to a network error.
func withAdvice(err error) error {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return fmt.Errorf("%w: pass the CA's certificate with --ca", err)
	}
	if _, ok := errors.AsType[*net.OpError](err); ok {
		return fmt.Errorf("%w: check that an edge is running at that address, and that --server is correct", err)
	}
	return err
}

// readBack lets one publisher of each room read its history.
func (r *run) readBack(ctx context.Context) error {
	if err := r.AwaitResponses(ctx); err != nil {
		return err
	}

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(readers)
	for _, p := range r.publishers[:r.opt.Rooms] {
		group.Go(func() error { return p.readAll(ctx) })
	}
	return group.Wait()
}
