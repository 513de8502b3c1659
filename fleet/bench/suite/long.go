package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"
)

const (
	// With these values, a room reaches its retention limit after 200 s. That is longer than protocol.KeyWindow,
	// so the keys of the messages that it trims have expired.
	longRate      = 1000 // messages a second
	longRooms     = 200
	defaultRetain = 1000

	sampleEvery = 5 * time.Second
)

// diskUse is the size of a core node's files, in bytes.
type diskUse struct{ log, store float64 }

// long checks the formulas of docs/guide/sizing.md against a run with the default policy.
func (s *suite) long(ctx context.Context) {
	if err := s.measureLong(ctx); err != nil {
		s.fail("long", err)
	}
}

func (s *suite) measureLong(ctx context.Context) (err error) {
	bed, err := s.startTestbed(ctx, setup{shards: 1, edges: 1}, workload{rooms: longRooms})
	if err != nil {
		return err
	}
	defer bed.scope.Close()
	bed.sender.prefix = "long-" // matches none of benchPolicies, so the default policy applies

	before, err := bed.usage()
	if err != nil {
		return err
	}
	stopProfile := s.startProfile(ctx, bed.cluster, "long")
	defer func() { err = errors.Join(err, stopProfile()) }()

	var measured, predicted []diskUse
	var cpus float64
	for began := time.Now(); time.Since(began) < s.duration; {
		if err := bed.sender.pace(ctx, longRate, sampleEvery); err != nil {
			return fmt.Errorf("%w\n%s", err, bed.lastLines())
		}

		disk, err := bed.diskUse()
		if err != nil {
			return err
		}
		used, err := bed.usage()
		if err != nil {
			return err
		}

		elapsed := time.Since(began)
		cpus = (used.cpu - before.cpu).Seconds() / elapsed.Seconds()
		measured = append(measured, disk)
		predicted = append(predicted, predictDisk(bed.sender.sent, elapsed))
		fmt.Fprintf(s.stderr, "%5.0fs  sent %d  CPUs %.3f  log %.1f MB  store %.1f MB\n", elapsed.Seconds(), bed.sender.sent, cpus, disk.log/1e6, disk.store/1e6)
	}

	if err := bed.sender.checkRetained(ctx, defaultRetain); err != nil {
		return err
	}

	fmt.Fprintf(s.stdout, "\n%s of %d B in %v, to %s with the default policy. Disk space is the mean of the nodes.\n\n",
		count(bed.sender.sent, "message"), textBytes, s.duration, count(longRooms, "room"))
	s.printPredictions(cpus, measured, predicted)
	return nil
}

func (s *suite) printPredictions(cpus float64, measured, predicted []diskUse) {
	fmt.Fprint(s.stdout, "| | measured | predicted | error, % |\n|---|---|---|---|\n")
	row := func(name string, got, want float64, digits int) {
		fmt.Fprintf(s.stdout, "| %s | %s | %s | %+.0f |\n", name, number(got, digits), number(want, digits), 100*(want/got-1))
	}
	row("CPUs of three core nodes", cpus, predictCPUs(), 3)

	// The predictions are for the store's mean size. Scale the last one to get its peak.
	peak := predicted[len(predicted)-1]
	peak.store *= storePeak / storeMean
	disk := func(name string, of func(diskUse) float64) {
		row(name+", mean MB", mean(measured, of)/1e6, mean(predicted, of)/1e6, 0)
		row(name+", peak MB", highest(measured, of)/1e6, of(peak)/1e6, 0)
	}
	disk("log", func(d diskUse) float64 { return d.log })
	disk("store", func(d diskUse) float64 { return d.store })
	disk("log and store", func(d diskUse) float64 { return d.log + d.store })
}

func highest(samples []diskUse, of func(diskUse) float64) (peak float64) {
	for _, d := range samples {
		peak = max(peak, of(d))
	}
	return peak
}

// diskUse returns the mean of the nodes. All files outside the store count as log.
func (c *cluster) diskUse() (d diskUse, _ error) {
	for _, p := range c.Cores {
		dir := filepath.Join(c.Dir, p.Name)
		err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
			switch {
			case errors.Is(err, fs.ErrNotExist) && path != dir: // the node has just deleted it
			case err != nil:
				return err
			case filepath.Dir(path) == filepath.Join(dir, "state"):
				d.store += float64(info.Size()) / float64(len(c.Cores))
			default:
				d.log += float64(info.Size()) / float64(len(c.Cores))
			}
			return nil
		})
		if err != nil {
			return d, err
		}
	}
	return d, nil
}
