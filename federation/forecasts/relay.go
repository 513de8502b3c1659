// Package forecasts reads the predictors next to a federation process, and passes their forecasts
// to the core nodes. They keep them in memory, for the federation processes of all regions.
package forecasts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/format/outlook"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	interval    = 5 * time.Second
	readTimeout = 2 * time.Second
	maxReplicas = 8        // that are read behind one name
	maxFailures = 12       // in a row, before a predictor counts as down
	maxPage     = 64 << 10 // bytes
)

// A Relay copies forecasts from predictors to core.
type Relay struct {
	Predictors []string // host:port; each is one predictor, whose name may resolve to several replicas
	Cluster    string
	Send       func(context.Context, *rpc.Forecast) error
	Report     func(context.Context, *rpc.ProblemReport) error // gets the problems of a predictor; may be nil
	Log        *slog.Logger
}

// Run copies until ctx ends.
func (r Relay) Run(ctx context.Context) {
	client := outbound.NewClient(outbound.Options{DisableKeepAlives: true})
	var wg sync.WaitGroup
	for _, address := range r.Predictors {
		wg.Go(func() { r.follow(ctx, client, address) })
	}
	wg.Wait()
}

func (r Relay) follow(ctx context.Context, client *http.Client, address string) {
	tick := time.NewTicker(interval)
	defer tick.Stop()

	failures := 0
	for {
		err := r.relay(ctx, client, address)
		if err == nil {
			failures = 0
		} else if ctx.Err() == nil {
			failures++
			if failures >= maxFailures {
				r.report(ctx, "", address, problem.ProcessDown.Because("its forecast cannot be read: %.300s", err.Error()))
			}
			if failures&(failures-1) == 0 { // log only the 1st, 2nd, 4th, 8th … failure
				r.Log.Warn("could not pass on a forecast, so the console shows an old one or none", "predictor", address, "failures", failures, "error", err)
			}
		}

		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (r Relay) relay(ctx context.Context, client *http.Client, address string) error {
	reading, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	replicas, err := resolve(reading, address)
	if err != nil {
		return err
	}
	best, err := readBest(reading, client, replicas)
	if err != nil {
		return err
	}

	var problems []*rpc.Problem
	for _, c := range best.Conditions {
		problems = append(problems, &rpc.Problem{Kind: c.Kind, Cause: c.Cause})
	}
	r.report(ctx, best.Region, address, problems...)

	report, err := json.Marshal(best)
	if err != nil {
		return err
	}
	return r.Send(ctx, &rpc.Forecast{Region: best.Region, Cluster: r.Cluster, Report: report})
}

// report passes on a predictor's problems. Core forgets them when they are no longer repeated.
func (r Relay) report(ctx context.Context, region, address string, problems ...*rpc.Problem) {
	if r.Report == nil || len(problems) == 0 {
		return
	}
	source := "predictor " + address
	if r.Cluster != "" {
		source += " in " + r.Cluster
	}
	if err := r.Report(ctx, &rpc.ProblemReport{Source: source, Region: region, Problems: problems}); err != nil {
		r.Log.Debug("could not report the problems of a predictor; retrying", "error", err)
	}
}

func resolve(ctx context.Context, address string) (replicas []string, err error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	hosts, err := net.DefaultResolver.LookupHost(ctx, host)
	for _, h := range hosts[:min(len(hosts), maxReplicas)] {
		replicas = append(replicas, net.JoinHostPort(h, port))
	}
	return replicas, err
}

// readBest returns the outlook of the replica that holds the lease or, without one, of any that responds.
func readBest(ctx context.Context, client *http.Client, replicas []string) (best *outlook.Outlook, _ error) {
	all := make([]*outlook.Outlook, len(replicas))
	errs := make([]error, len(replicas))
	var wg sync.WaitGroup
	for i, address := range replicas {
		wg.Go(func() { all[i], errs[i] = read(ctx, client, address) })
	}
	wg.Wait()

	for _, o := range all {
		if o != nil && (best == nil || o.Leader) {
			best = o
		}
	}
	if best == nil {
		return nil, fmt.Errorf("no replica has a forecast: %w", errors.Join(errs...))
	}
	return best, nil
}

func read(ctx context.Context, client *http.Client, address string) (*outlook.Outlook, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+outlook.Path, nil)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()

	if resp.StatusCode == http.StatusServiceUnavailable {
		return nil, fmt.Errorf("%s is not ready yet", address)
	}
	o := &outlook.Outlook{}
	if resp.StatusCode != http.StatusOK || json.NewDecoder(io.LimitReader(resp.Body, maxPage)).Decode(o) != nil || o.Region == "" {
		return nil, fmt.Errorf("%s has no forecast (%s); predictors must name the ops listener of a predictor newer than 0.3.0", req.URL, resp.Status)
	}
	return o, nil
}
