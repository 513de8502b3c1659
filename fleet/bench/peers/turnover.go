package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/barrage-im/barrage/fleet/bench/lean"
	"github.com/barrage-im/barrage/fleet/bench/ledger"
)

// turnOver makes one pass for each line of standard input. A pass sends --retain messages to each subject and
// prints a result. The first pass fills the subjects, and each later one replaces all their messages.
//
// JetStream's duplicate window must expire between passes. The caller triggers them, so it can measure other
// servers in the meantime.
func turnOver(ctx context.Context, o options, publishers []*streamPublisher, servers []*process, result Result) error {
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		if err := measurePass(ctx, o, publishers, servers, &result); err != nil {
			return err
		}
		if err := json.NewEncoder(os.Stdout).Encode(result); err != nil {
			return err
		}
	}
	return lines.Err()
}

func measurePass(ctx context.Context, o options, publishers []*streamPublisher, servers []*process, result *Result) error {
	run, err := newRun(o, servers, lean.Dialer{})
	if err != nil {
		return err
	}
	defer run.Close()
	for i, p := range publishers {
		p.ledger = run.Ledger
		p.id = run.Ledger.Publisher(i)
		p.idPrefix = fmt.Sprintf("%x-%x-", ledger.Now(), i)
	}

	total := o.rooms * o.retain
	err = run.MeasureDuring(func() error {
		var all sync.WaitGroup
		var sent atomic.Int64
		for i := range o.outstanding {
			all.Go(func() {
				for n := int(sent.Add(1)); n <= total && ctx.Err() == nil; n = int(sent.Add(1)) {
					publishers[i%len(publishers)].publish(o.subject(n), ledger.Now(), o.size)
				}
			})
		}
		all.Wait()
		return nil
	})
	if err != nil {
		return err
	}

	result.Report = o.report(run)
	result.Outstanding = o.outstanding
	if result.Acknowledged != uint64(total) {
		return fmt.Errorf("%d of %d messages were acknowledged: %v", result.Acknowledged, total, result.Refusals)
	}
	return checkRetained(ctx, o, publishers[0])
}

// checkRetained returns an error unless the first subject is exactly at its limit.
func checkRetained(ctx context.Context, o options, p *streamPublisher) error {
	stream, err := p.js.Stream(ctx, "s0")
	if err != nil {
		return err
	}

	subject := o.subject(0)
	info, err := stream.Info(ctx, jetstream.WithSubjectFilter(subject))
	if err != nil {
		return err
	}
	if got := info.State.Subjects[subject]; got != uint64(o.retain) {
		return fmt.Errorf("%s has %d messages instead of %d", subject, got, o.retain)
	}
	return nil
}
