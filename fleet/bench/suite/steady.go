package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	steadyRooms  = 5000
	webhookRooms = 200
)

// A steadyRow is one workload on each build.
type steadyRow struct {
	title string
	load  workload
	base  *steadyRow // what it is compared with; may be nil

	beds    []*testbed // by build
	results [][]result // by build and round
}

// steadyRows returns the selected rows. Rows with full rooms must wait until their message keys have expired
// (protocol.KeyWindow). They come last, so that the other rows run during that wait.
func (s *suite) steadyRows() (rows []*steadyRow) {
	messagesPerRound := steadyRooms * s.retain
	add := func(title string, base *steadyRow, w workload) *steadyRow {
		rows = append(rows, &steadyRow{title: count(w.rooms, "room") + ", " + title, load: w, base: base})
		return rows[len(rows)-1]
	}

	if s.selected("steady/webhook") {
		plain := add("no webhook", nil, workload{name: "plain", rooms: webhookRooms, messages: messagesPerRound})
		add("a webhook", plain, workload{name: "webhook", rooms: webhookRooms, messages: messagesPerRound, webhook: true})
	}

	full := s.selected("steady/full")
	large := s.selected("steady/large")
	if !full && !large {
		return rows
	}

	newRooms := add("new", nil, workload{name: "new", rooms: steadyRooms, messages: messagesPerRound})
	if full {
		add("full at "+count(s.retain, "message"), newRooms, workload{name: "full", rooms: steadyRooms, retain: s.retain, messages: messagesPerRound})
	}
	if large { // its compactions are larger and rarer, so it gets more messages
		add("full at "+count(10*s.retain, "message"), newRooms, workload{name: "large", rooms: steadyRooms, retain: 10 * s.retain, messages: 3 * messagesPerRound})
	}
	return rows
}

// steady measures what trimming, compactions and webhooks add to the cost of a message. This tree
// and the last release run each row at the same time, as in the table release.
func (s *suite) steady(ctx context.Context) {
	rows := s.steadyRows()
	builds := []build{s.thisTree()}
	if s.released != "none" {
		builds = append(builds, s.lastRelease())
	}
	if err := s.measureSteady(ctx, rows, builds); err != nil {
		s.fail("steady", err)
		return
	}

	columns := []column{
		{"CPU-µs of all nodes", 1, perMessage.of},
		{"CPU-µs of the leader", 1, func(r result) float64 { return r.leaderCPUPerAck }},
		{"bytes that a node writes", 0, func(r result) float64 { return r.writtenPerAck }},
	}

	var f figures
	for _, col := range columns {
		for i, b := range builds {
			f.column(col.head + ", " + b.title)
			for _, row := range rows {
				value := mean(row.results[i], col.of)
				cell := number(value, col.digits)
				if row.base != nil {
					cell += fmt.Sprintf(" (%.2f ×)", value/mean(row.base.results[i], col.of))
				}
				f.text(row.title, cell)
			}
		}
	}

	f.print(s.stdout, fmt.Sprintf("The cost of a message of %d B on %s, with %d outstanding, until flushes and compactions have ended. "+
		"In a full room, it replaces a message that is past the key window. The leader serves the webhook. "+
		"Each figure is the mean of the rounds, because not every round has a large compaction.", textBytes, count(s.cores, "core node"), inFlight))
}

func (s *suite) measureSteady(ctx context.Context, rows []*steadyRow, builds []build) error {
	for _, row := range rows {
		row.beds = make([]*testbed, len(builds))
		row.results = make([][]result, len(builds))
		defer stopAll(row.beds)
		// Full rooms are filled once, and kept for all rounds.
		if row.load.retain > 0 {
			if err := s.startRow(ctx, row, builds); err != nil {
				return err
			}
		}
	}

	for range s.rounds {
		for _, row := range rows {
			if err := s.measureRow(ctx, row, builds); err != nil {
				return fmt.Errorf("%s: %w", row.title, err)
			}
		}
	}
	return nil
}

func (s *suite) startRow(ctx context.Context, row *steadyRow, builds []build) error {
	return atOnce(len(builds), func(i int) (err error) {
		w := row.load
		w.name += "-" + builds[i].name
		row.beds[i], err = s.startTestbed(ctx, setup{shards: 1, edges: 1, cores: s.cores, program: builds[i].program}, w)
		return err
	})
}

func (s *suite) measureRow(ctx context.Context, row *steadyRow, builds []build) error {
	if row.load.retain == 0 { // new rooms need a new cluster in each round
		defer stopAll(row.beds)
		if err := s.startRow(ctx, row, builds); err != nil {
			return err
		}
	}

	// All builds start together, when the last one is ready.
	start := slices.MaxFunc(row.beds, func(a, b *testbed) int { return a.readyAt.Compare(b.readyAt) }).readyAt
	if wait := time.Until(start); wait > 0 {
		fmt.Fprintf(s.stderr, "%s: waiting %.0f s for the key window\n", row.load.name, wait.Seconds())
	}

	return atOnce(len(builds), func(i int) error {
		row.beds[i].readyAt = start
		r, err := s.measureTestbed(ctx, row.beds[i])
		row.results[i] = append(row.results[i], r)
		return err
	})
}

// atOnce calls f for 0 to n-1 concurrently, and waits for all calls.
func atOnce(n int, f func(i int) error) error {
	var group errgroup.Group
	for i := range n {
		group.Go(func() error { return f(i) })
	}
	return group.Wait()
}

func mean[T any](list []T, of func(T) float64) (m float64) {
	for _, v := range list {
		m += of(v) / float64(len(list))
	}
	return m
}
