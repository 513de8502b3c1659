package main

import (
	"context"
	"sync"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/protocol/ops/proc"
)

// drain is how long to wait at the end for pending messages.
const drain = 15 * time.Second

// measure puts load on the servers through send, for warm-up and measurement, and fills
// in the result.
func measure(ctx context.Context, o options, l *ledger.Ledger, servers []*process, result *Result, send func(context.Context)) error {
	pids := pidsOf(servers)
	loading, stop := context.WithCancel(ctx)
	defer stop()
	var sender sync.WaitGroup
	sender.Go(func() { send(loading) })

	if err := ledger.Wait(ctx, o.warmup); err != nil {
		return err
	}

	l.MeasureFrom(ledger.Now())
	began := time.Now()
	before := l.Progress()
	usageBefore, err := proc.Read(pids)
	if err != nil {
		return err
	}

	if err := ledger.Wait(ctx, o.duration); err != nil {
		return err
	}
	after := l.Progress()
	seconds := time.Since(began).Seconds()
	usageAfter, err := proc.Read(pids)
	if err != nil {
		return err
	}

	stop()
	sender.Wait()
	for deadline := time.Now().Add(drain); time.Now().Before(deadline) && (l.Progress().Pending() > 0 || l.Missing() > 0); {
		if err := ledger.Wait(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}

	result.Account = l.Close()
	result.Members = o.members
	result.Size = o.size
	result.Seconds = seconds
	result.ServerCPUSeconds = (usageAfter.CPU - usageBefore.CPU).Seconds()
	result.ServerRSS = usageAfter.RSS

	result.AckedPerSecond = float64(after.Acked-before.Acked) / seconds
	if n := after.Acked - before.Acked; n > 0 {
		result.CPUPerAck = result.ServerCPUSeconds * 1e6 / float64(n)
	}
	if n := after.Delivered - before.Delivered; n > 0 {
		result.CPUPerDelivery = result.ServerCPUSeconds * 1e6 / float64(n)
	}
	return nil
}
