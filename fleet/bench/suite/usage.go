package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/ops/proc"
)

// coreUsage is what the core nodes of a cluster have used since their start.
type coreUsage struct {
	cpu, leaderCPU time.Duration
	written        int64 // bytes to disk, of all nodes
}

func (c *cluster) usage() (u coreUsage, _ error) {
	for i, p := range c.Cores {
		used, err := proc.Read([]int{p.PID()})
		if err != nil {
			return u, err
		}
		written, err := bytesWritten(p.PID())
		if err != nil {
			return u, fmt.Errorf("read the disk writes of %s: %w", p.Name, err)
		}

		u.cpu += used.CPU
		u.written += written
		if i == 0 { // the first node leads all shards; see cluster.formed
			u.leaderCPU = used.CPU
		}
	}
	return u, nil
}

func bytesWritten(pid int) (n int64, _ error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		return 0, err
	}
	_, value, _ := strings.Cut(string(text), "\nwrite_bytes:")
	_, err = fmt.Sscan(value, &n)
	return n, err
}

// settledUsage returns the usage once the flushes and compactions that a load has caused are over.
func (c *cluster) settledUsage(ctx context.Context) (coreUsage, error) {
	const (
		interval  = time.Second
		idleCPU   = interval / 10
		idleBytes = 1 << 20
	)

	last, err := c.usage()
	if err != nil {
		return last, err
	}

	for {
		if err := ledger.Wait(ctx, interval); err != nil {
			return last, fmt.Errorf("wait until core is idle: %w", err)
		}

		current, err := c.usage()
		if err != nil {
			return current, err
		}
		isIdle := current.cpu-last.cpu < idleCPU && current.written-last.written < idleBytes
		if isIdle {
			return current, nil
		}
		last = current
	}
}

// startProfile saves CPU profiles of the leader in --profiles until stop is called. The length of
// a profile must be known at its start, so there are several files, which pprof can merge.
func (s *suite) startProfile(ctx context.Context, c *cluster, name string) (stop func() error) {
	if s.profiles == "" {
		return func() error { return nil }
	}

	running, cancel := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() {
		err := os.MkdirAll(s.profiles, 0o750)
		for err == nil && running.Err() == nil {
			var profile string
			profile, err = rig.Fetch(ctx, "http://"+c.Cores[0].Ops+"/debug/pprof/profile?seconds=4")
			if err == nil {
				file := fmt.Sprintf("%s.%d.pprof", name, time.Now().Unix())
				err = os.WriteFile(filepath.Join(s.profiles, file), []byte(profile), 0o600)
			}
		}
		done <- err
	}()

	return func() error {
		cancel()
		return <-done
	}
}
