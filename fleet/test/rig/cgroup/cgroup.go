// Package cgroup runs a process under CPU and memory limits, as a container runtime does. It
// supports cgroup v1 and v2. It creates groups only below those of the calling process, so the
// caller's own limits still apply.
package cgroup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	mountPoint = "/sys/fs/cgroup"
	// period is shorter than the usual 100 ms, so that throttling adds little latency.
	period = 20 * time.Millisecond
	// minQuota is the smallest quota that the kernel accepts.
	minQuota = time.Millisecond
)

// A Group is a cgroup with the cpu and memory controllers. A process may have one at a time.
type Group struct {
	cpu, memory string // directories; the same in v2
	v2          bool
	undo        []func() error
}

// New creates a group with a memory limit in bytes, and without swap. With cgroup v2, the caller
// must be the only process in its cgroup, and all that it starts must have exited before Close.
func New(memory int64) (*Group, error) {
	membership, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, fmt.Errorf("CPU and memory limits need Linux: %w", err)
	}
	g, err := locate(mountPoint, string(membership), fmt.Sprint("barrage-", os.Getpid()))
	if err != nil {
		return nil, err
	}

	if err := g.create(memory); err != nil {
		return nil, fmt.Errorf("create a cgroup (v1 needs root; for v2, start this program with systemd-run --scope -p Delegate=yes): %w",
			errors.Join(err, g.Close()))
	}
	return g, nil
}

// locate returns a child of the cgroups that membership lists, in the format of /proc/PID/cgroup.
// A line is "4:cpu,cpuacct:/user.slice" in v1, and "0::/user.slice" in v2.
func locate(root, membership, name string) (*Group, error) {
	dirs := map[string]string{} // by controller; "" is v2
	for line := range strings.Lines(membership) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) < 3 || strings.HasPrefix(fields[2], "/..") { // outside this cgroup namespace
			continue
		}
		for controller := range strings.SplitSeq(fields[1], ",") {
			dirs[controller] = filepath.Join(root, controller, fields[2], name)
		}
	}

	switch {
	case dirs["cpu"] != "" && dirs["memory"] != "":
		return &Group{cpu: dirs["cpu"], memory: dirs["memory"]}, nil
	case dirs[""] != "":
		return &Group{cpu: dirs[""], memory: dirs[""], v2: true}, nil
	}
	return nil, fmt.Errorf("this process is in no cgroup with the cpu and memory controllers: %q", membership)
}

func (g *Group) create(memory int64) error {
	// v1 counts socket memory separately, and only if it has a limit.
	limits := map[string]int64{"memory.limit_in_bytes": memory, "memory.kmem.tcp.limit_in_bytes": memory}
	swap := "memory.swappiness"
	if g.v2 {
		limits = map[string]int64{"memory.max": memory}
		swap = "memory.swap.max"
		if err := g.enableControllers(); err != nil {
			return err
		}
	}

	for _, dir := range slices.Compact([]string{g.cpu, g.memory}) {
		if err := g.mkdir(dir); err != nil {
			return err
		}
	}

	for file, value := range limits {
		if err := write(g.memory, file, value); err != nil {
			return err
		}
	}
	if err := write(g.memory, swap, 0); !errors.Is(err, os.ErrNotExist) { // the kernel may have no swap
		return err
	}
	return nil
}

// enableControllers enables cpu and memory for the children of the caller's cgroup. v2 allows that
// only in a cgroup without processes, so the caller first moves into a child.
func (g *Group) enableControllers() error {
	const control = "cgroup.subtree_control"
	parent := filepath.Dir(g.memory)
	leaf := g.memory + "-caller"
	enabled, err := os.ReadFile(filepath.Join(parent, control))
	if err != nil {
		return err
	}

	if err := g.mkdir(leaf); err != nil {
		return err
	}
	if err := write(leaf, "cgroup.procs", os.Getpid()); err != nil {
		return err
	}
	g.undo = append(g.undo, func() error { return write(parent, "cgroup.procs", os.Getpid()) })

	for _, controller := range []string{"memory", "cpu"} {
		if slices.Contains(strings.Fields(string(enabled)), controller) {
			continue
		}
		if err := write(parent, control, "+"+controller); err != nil {
			return err
		}
		g.undo = append(g.undo, func() error { return write(parent, control, "-"+controller) })
	}
	return nil
}

func (g *Group) mkdir(dir string) error {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	g.undo = append(g.undo, func() error { return os.Remove(dir) })
	return nil
}

// Close removes the group. Its processes must have exited.
func (g *Group) Close() (err error) {
	for _, undo := range slices.Backward(g.undo) {
		err = errors.Join(err, undo())
	}
	g.undo = nil
	return err
}

// Command returns a command that enters the group and then becomes the given program.
func (g *Group) Command(program string, args []string) (string, []string) {
	const script = `echo $$ >"$1/cgroup.procs" && echo $$ >"$2/cgroup.procs" && shift 2 && exec "$@"`
	return "/bin/sh", append([]string{"-c", script, "sh", g.cpu, g.memory, program}, args...)
}

// LimitCPU limits the group to a number of CPUs, such as 0.5.
func (g *Group) LimitCPU(cpus float64) error {
	// If the quota has to be raised to the kernel's minimum, the period grows in proportion.
	quota := max(time.Duration(cpus*float64(period)), minQuota).Microseconds()
	quotaPeriod := int64(float64(quota) / cpus)
	if g.v2 {
		return write(g.cpu, "cpu.max", fmt.Sprint(quota, quotaPeriod))
	}
	return errors.Join(write(g.cpu, "cpu.cfs_period_us", quotaPeriod), write(g.cpu, "cpu.cfs_quota_us", quota))
}

// Memory is the memory of a group, in bytes.
type Memory struct {
	Process int64 // anonymous pages
	Sockets int64 // send and receive queues
	Total   int64 // both, and the kernel's other objects; without the page cache, which can be evicted
}

// Memory returns the current usage.
func (g *Group) Memory() (Memory, error) {
	var errs error
	read := func(file, key string) int64 {
		n, err := readNumber(filepath.Join(g.memory, file), key)
		errs = errors.Join(errs, err)
		return n
	}

	var m Memory
	if g.v2 {
		m.Process = read("memory.stat", "anon ")
		m.Sockets = read("memory.stat", "sock ")
		m.Total = read("memory.current", "") - read("memory.stat", "file ")
	} else {
		m.Process = read("memory.stat", "rss ")
		m.Sockets = read("memory.kmem.tcp.usage_in_bytes", "")
		m.Total = read("memory.usage_in_bytes", "") - read("memory.stat", "cache ") + m.Sockets
	}
	return m, errs
}

// readNumber returns the number in the first line of a file that begins with prefix.
func readNumber(path, prefix string) (int64, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if value, ok := strings.CutPrefix(line, prefix); ok {
			return strconv.ParseInt(strings.TrimSpace(value), 10, 64)
		}
	}
	return 0, fmt.Errorf("%s has no line that begins with %q", path, prefix)
}

func write(dir, file string, value any) error {
	f, err := os.OpenFile(filepath.Join(dir, file), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(f, value)
	return errors.Join(err, f.Close())
}
