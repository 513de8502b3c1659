package sim

// A Fleet simulates the pods of one workload. A pod is billed from the scaling decision
// on and serves after its start-up time. A removed pod gets no new load but is billed
// until it is drained. Starting pods are removed first.
type Fleet struct {
	startup, drain int // ticks
	ready          int
	starting       []batch // sorted by time
	draining       []batch

	events  int
	started int
}

// batch is a number of pods that change their state at the same time.
type batch struct{ at, pods int }

// newFleet returns a fleet of ready pods; startup and drain are in ticks.
func newFleet(ready, startup, drain int) *Fleet {
	return &Fleet{ready: ready, startup: startup, drain: drain}
}

// Ready returns the number of pods that serve.
func (f *Fleet) Ready() int { return f.ready }

// Replicas returns the number of ready and starting pods.
func (f *Fleet) Replicas() int { return f.ready + count(f.starting) }

// Billed returns the number of pods that are paid for.
func (f *Fleet) Billed() int { return f.Replicas() + count(f.draining) }

func count(batches []batch) int {
	n := 0
	for _, b := range batches {
		n += b.pods
	}
	return n
}

// Tick advances the time to tick t.
func (f *Fleet) Tick(t int) {
	for len(f.starting) > 0 && f.starting[0].at <= t {
		f.ready += f.starting[0].pods
		f.starting = f.starting[1:]
	}
	for len(f.draining) > 0 && f.draining[0].at <= t {
		f.draining = f.draining[1:]
	}
}

// Scale sets the number of replicas from tick t on.
func (f *Fleet) Scale(t, replicas int) {
	current := f.Replicas()
	if replicas == current {
		return
	}

	f.events++
	if replicas > current {
		f.starting = append(f.starting, batch{t + f.startup, replicas - current})
		f.started += replicas - current
		return
	}

	excess := current - replicas
	for excess > 0 && len(f.starting) > 0 {
		last := &f.starting[len(f.starting)-1]
		taken := min(excess, last.pods)
		excess -= taken
		last.pods -= taken
		if last.pods == 0 {
			f.starting = f.starting[:len(f.starting)-1]
		}
	}
	if excess > 0 {
		f.ready -= excess
		f.draining = append(f.draining, batch{t + f.drain, excess})
	}
}
