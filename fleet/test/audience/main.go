// Audience plays a show for the lab: SDK clients arrive in one region, watch a room, and leave. It reads a
// show as JSON from its standard input, and writes how many seconds each viewer waited for its first message.
package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barrage-im/barrage/fleet/bench/soak"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/transport"
)

// hostTimeout is how long the host may take to join. The SDK would retry a wrong URL forever.
const hostTimeout = 3 * time.Minute

// A show is one room, in which a host publishes every second.
type show struct {
	Server string // a URL of the region
	CA     string // the file with its CA
	Room   string
	Tokens soak.TokenFlags
	Visits []visit

	tls    *tls.Config
	issuer *soak.Issuer
}

// A visit is the time in which one viewer wants to watch.
type visit struct{ From, To time.Time }

func main() {
	if err := run(context.Background(), os.Stdin, os.Stdout); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, in io.Reader, out io.Writer) error {
	s, err := readShow(in)
	if err != nil {
		return fmt.Errorf("read the show: %w", err)
	}

	joinCtx, cancel := context.WithTimeout(ctx, hostTimeout)
	defer cancel()
	host, room, err := s.join(joinCtx, "host", client.Events{})
	if err != nil {
		return err
	}
	defer host.Close()

	waits := make([]float64, len(s.Visits))
	viewers, showCtx := errgroup.WithContext(ctx)
	for i, v := range s.Visits {
		viewers.Go(func() error {
			wait, err := s.watch(showCtx, fmt.Sprint("viewer-", i), v)
			waits[i] = wait.Seconds()
			return err
		})
	}

	var hosting errgroup.Group
	hosting.Go(func() error { return publish(showCtx, room) })
	if err := errors.Join(viewers.Wait(), hosting.Wait()); err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(waits)
}

func readShow(in io.Reader) (*show, error) {
	s := &show{}
	if err := json.NewDecoder(in).Decode(s); err != nil {
		return nil, err
	}

	roots, err := pki.LoadRoots(s.CA)
	if err != nil {
		return nil, err
	}

	s.tls = &tls.Config{RootCAs: roots}
	s.Tokens.Rooms = s.Room
	s.issuer, err = soak.NewIssuer(s.Tokens)
	return s, err
}

// publish sends a message every second until ctx ends.
func publish(ctx context.Context, room *client.Room) error {
	for tick := time.Tick(time.Second); ctx.Err() == nil; <-tick {
		_, err := room.Publish(ctx, client.Message{Text: fmt.Sprint(time.Now().Unix())})
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("publish: %w", err)
		}
	}
	return nil
}

// watch plays a visit. A viewer that never gets a message has waited for the whole visit.
func (s *show) watch(ctx context.Context, user string, v visit) (wait time.Duration, _ error) {
	ctx, cancel := context.WithDeadline(ctx, v.To)
	defer cancel()
	select {
	case <-time.After(time.Until(v.From)):
	case <-ctx.Done():
	}

	// The first call fixes the result: at the first message, or else at the end of the visit.
	waited := sync.OnceValue(func() time.Duration { return time.Since(v.From) })
	viewer, _, err := s.join(ctx, user, client.Events{OnMessages: func([]client.Message) { waited() }})
	switch {
	case err == nil:
		<-ctx.Done()
		return waited(), viewer.Close()
	case ctx.Err() != nil:
		return waited(), nil
	default:
		return 0, err
	}
}

func (s *show) join(ctx context.Context, user string, events client.Events) (*client.Client, *client.Room, error) {
	c, err := client.Dial(ctx, client.Config{
		Endpoints: []string{s.Server}, Dialer: s,
		Token: func(context.Context) (string, error) { return s.issuer.Issue(s.Room + "-" + user) },
	})
	if err != nil {
		return nil, nil, fmt.Errorf("connect %s: %w", user, err)
	}

	room, err := c.Join(ctx, s.Room, client.JoinOptions{}, events)
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("join %s: %w", user, err), c.Close())
	}
	return c, room, nil
}

// Dial implements client.Dialer. It keeps viewers in their region, because the others play shows of their own.
func (s *show) Dial(ctx context.Context, endpoint string) (client.Conn, error) {
	if endpoint != s.Server {
		return nil, errors.New("not the show's server")
	}
	return transport.Dial(ctx, endpoint, transport.DialOptions{TLS: s.tls})
}
