// Package capacity estimates how many clients an edge can serve before it runs out of connections, CPU time or memory.
// Drains, drills, the status and the predictor all use this number. It rejects nobody: package overload does that.
// See docs/adr/0084-an-edge-has-one-capacity.md.
package capacity

import (
	"math"

	"github.com/barrage-im/barrage/edge-node/hub"
)

// The typical costs, as in docs/guide/sizing.md.
const (
	writeSeconds    = 18e-6
	deliverySeconds = 0.3e-6
	clientBytes     = 20_000
)

const (
	// minClients is how many clients it takes to tell what kind of rooms further ones will join.
	minClients = 10
	// minCrowd is how many clients it takes to blame them for the CPU time. With fewer, it is due to back ends or to
	// single clients.
	minCrowd = 100
	// fullCrowd is the number of clients from which their measured cost replaces the typical one entirely. Next to such a
	// crowd, the fixed costs of the process and its rooms are small.
	fullCrowd = 5000
)

// Limits are the resources of an edge. 0 means no limit.
type Limits struct {
	Connections int
	CPUs        float64
	Memory      int64 // bytes
}

// usage is what an edge uses at one time.
type usage struct {
	clients float64
	cpus    float64
	memory  float64 // bytes
	caches  float64 // the part of memory that does not grow with the clients

	fanOut        hub.FanOut
	crowdedFanOut hub.FanOut // of the same clients, as a part of fullCrowd
}

// byCPU returns the number of clients that would use up the CPU time, or +Inf.
func (l Limits) byCPU(u usage) float64 {
	if l.CPUs == 0 || u.clients < minClients {
		return math.Inf(1)
	}

	typical := cpusFor(u.crowdedFanOut)
	if u.clients < minCrowd {
		return l.CPUs * u.clients / typical
	}

	measured := u.cpus
	if typical > 0 { // longer flush windows will save this share
		measured *= typical / cpusFor(u.fanOut)
	}
	return u.fill(l.CPUs, u.cpus, typical, measured)
}

// byMemory returns the number of clients that would use up the memory, or +Inf.
func (l Limits) byMemory(u usage) float64 {
	if l.Memory == 0 {
		return math.Inf(1)
	}
	u.clients = max(u.clients, 1)
	return u.fill(float64(l.Memory), u.memory, u.clients*clientBytes, max(u.memory-u.caches, 0))
}

// fill returns the current clients, plus those that fit into the rest of a resource. typical and measured are two
// estimates of what as many clients again would cost. The larger the crowd, the more the measured one counts.
func (u usage) fill(limit, used, typical, measured float64) float64 {
	if used >= limit {
		return u.clients * limit / used
	}

	trust := min(u.clients/fullCrowd, 1)
	costPerClient := (trust*measured + (1-trust)*typical) / u.clients
	return u.clients + (limit-used)/costPerClient
}

func cpusFor(f hub.FanOut) float64 { return f.Writes*writeSeconds + f.Deliveries*deliverySeconds }
