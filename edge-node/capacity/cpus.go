package capacity

import (
	"fmt"
	"io/fs"
	"os"
	"runtime"
)

// Kubernetes turns a CPU request into the shares of cgroup v1. Container runtimes map those to the weights of cgroup v2.
const (
	sharesPerCPU = 1024
	minShares    = 2 // no request
	maxShares    = 262_144
	minWeight    = 1
	maxWeight    = 10_000
)

// AvailableCPUs returns the CPUs that this process can count on: the least of the machine's CPUs, the container's limit
// and, on Kubernetes, its request.
func AvailableCPUs() float64 {
	onKubernetes := os.Getenv("KUBERNETES_SERVICE_HOST") != ""
	return containerCPUs(os.DirFS("/sys/fs/cgroup"), float64(runtime.GOMAXPROCS(0)), onKubernetes)
}

func containerCPUs(cgroup fs.FS, cpus float64, onKubernetes bool) float64 {
	// scan reads numbers such as "50000 100000". It fails for a missing file, and for "max 100000".
	scan := func(name string, numbers ...any) bool {
		text, err := fs.ReadFile(cgroup, name)
		if err == nil {
			_, err = fmt.Sscan(string(text), numbers...)
		}
		return err == nil
	}

	var quota, period float64
	hasQuota := scan("cpu.max", &quota, &period) || scan("cpu/cpu.cfs_quota_us", &quota) && scan("cpu/cpu.cfs_period_us", &period)
	if hasQuota && quota > 0 {
		cpus = min(cpus, quota/period)
	}
	if !onKubernetes { // elsewhere, a weight is not a number of CPUs
		return cpus
	}

	// This inverts the linear mapping. Some runtimes map to higher weights, which makes the request seem larger.
	var shares, weight float64
	if !scan("cpu/cpu.shares", &shares) && scan("cpu.weight", &weight) {
		shares = minShares + (weight-minWeight)*(maxShares-minShares)/(maxWeight-minWeight)
	}
	if shares > minShares {
		cpus = min(cpus, shares/sharesPerCPU)
	}
	return cpus
}
