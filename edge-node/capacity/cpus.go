package capacity

import (
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"strconv"
)

// requestVariable has the container's CPU request on Kubernetes. The cgroup's weight cannot replace it, because container
// runtimes derive that in different ways. It lacks the prefix of our settings, so that older releases start with it.
const requestVariable = "POD_CPU_MILLICORES"

// AvailableCPUs returns the CPUs that this process can count on: the least of the machine's CPUs, the container's limit
// and, on Kubernetes, its request.
func AvailableCPUs() float64 {
	return containerCPUs(os.DirFS("/sys/fs/cgroup"), float64(runtime.GOMAXPROCS(0)), os.Getenv(requestVariable))
}

func containerCPUs(cgroup fs.FS, cpus float64, request string) float64 {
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

	if millicores, err := strconv.Atoi(request); err == nil && millicores > 0 {
		cpus = min(cpus, float64(millicores)/1000)
	}
	return cpus
}
