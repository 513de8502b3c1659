package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/protocol/ops/proc"
)

// fillAndKill publishes one message to each subject of the stream. Then it kills a follower, starts it again,
// and puts the new process into servers. It records the follower's memory per room before and after the restart,
// and how long the restart takes.
func fillAndKill(ctx context.Context, o options, publishers []*streamPublisher, servers []*process, result *Result) error {
	stream, err := publishers[0].js.Stream(ctx, "s0")
	if err != nil {
		return err
	}
	info := stream.CachedInfo()
	follower := slices.IndexFunc(servers, func(s *process) bool { return s.config.Name != info.Cluster.Leader })

	emptyUsage, err := proc.Read(pidsOf(servers[follower : follower+1]))
	if err != nil {
		return err
	}
	kbPerRoom := func() (float64, error) {
		if err := servers[follower].awaitMessages(ctx, info.State.Msgs+uint64(o.rooms)); err != nil {
			return 0, err
		}
		used, err := proc.Read(pidsOf(servers[follower : follower+1]))
		return (float64(used.RSS) - float64(emptyUsage.RSS)) / 1e3 / float64(o.rooms), err
	}

	group, filling := errgroup.WithContext(ctx)
	group.SetLimit(o.outstanding)
	for room := 0; room < o.rooms && filling.Err() == nil; room++ {
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(filling, drain)
			defer cancel()
			_, err := publishers[room%len(publishers)].js.Publish(ctx, fmt.Sprintf("s0.%d", room), []byte("hello"), jetstream.WithRetryAttempts(retries))
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return fmt.Errorf("publish: %w", err)
	}
	if result.KB, err = kbPerRoom(); err != nil {
		return err
	}

	killed := time.Now()
	if err := servers[follower].cmd.Process.Kill(); err != nil {
		return err
	}
	servers[follower].stop()
	restarted, err := startServer(ctx, "nats", servers[follower].config)
	if err != nil {
		return err
	}
	servers[follower] = restarted

	result.KBLater, err = kbPerRoom()
	result.ReadySeconds = time.Since(killed).Seconds()
	return err
}

// awaitMessages waits until a JetStream server is healthy and stores n messages.
func (s *process) awaitMessages(ctx context.Context, n uint64) error {
	for {
		var health server.HealthStatus
		var stored server.JSInfo
		if err := errors.Join(s.monitor(ctx, "healthz", &health), s.monitor(ctx, "jsz", &stored)); err != nil {
			return err
		}
		if health.Status == "ok" && stored.Messages >= n {
			return nil
		}
		if err := ledger.Wait(ctx, 100*time.Millisecond); err != nil {
			return fmt.Errorf("%s is %s and has %d of %d messages: %w", s.config.Name, health.Status, stored.Messages, n, err)
		}
	}
}

// monitor reads one of the server's monitoring pages.
func (s *process) monitor(ctx context.Context, page string, into any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://127.0.0.1:%d/%s", s.config.Monitor, page), nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return json.NewDecoder(response.Body).Decode(into)
}
