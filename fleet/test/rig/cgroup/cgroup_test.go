package cgroup

import (
	"os"
	"path/filepath"
	"testing"
)

func TestLocateStaysBelowOwnCgroup(t *testing.T) {
	for _, c := range []struct{ name, membership, cpu, memory string }{
		{"v1", "4:memory:/jobs/a\n1:cpu,cpuacct:/\n0::/\n", "/cg/cpu/x", "/cg/memory/jobs/a/x"},
		{"v2", "0::/user.slice/a:b.scope\n", "/cg/user.slice/a:b.scope/x", "/cg/user.slice/a:b.scope/x"},
	} {
		g, err := locate("/cg", c.membership, "x")
		if err != nil || g.cpu != c.cpu || g.memory != c.memory || g.v2 != (c.name == "v2") {
			t.Errorf("%s: got %+v, %v", c.name, g, err)
		}
	}
	for _, membership := range []string{"", "4:memory:/a\n", "0::/../other\n"} {
		if g, err := locate("/cg", membership, "x"); err == nil {
			t.Errorf("%q: got %+v, want an error", membership, g)
		}
	}
}

func fakeGroup(t *testing.T, v2 bool, files map[string]string) *Group {
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return &Group{cpu: dir, memory: dir, v2: v2}
}

func TestMemoryIncludesSocketsButNoCache(t *testing.T) {
	for v2, files := range map[bool]map[string]string{
		false: {"memory.stat": "cache 1000\nrss_huge 7\nrss 100\n", "memory.usage_in_bytes": "1103\n", "memory.kmem.tcp.usage_in_bytes": "20\n"},
		true:  {"memory.stat": "anon 100\nfile 1000\nsock 20\n", "memory.current": "1123\n"},
	} {
		if m, err := fakeGroup(t, v2, files).Memory(); err != nil || m != (Memory{Process: 100, Sockets: 20, Total: 123}) {
			t.Errorf("v2 %t: got %+v, %v", v2, m, err)
		}
	}
	if _, err := fakeGroup(t, true, nil).Memory(); err == nil {
		t.Error("missing files count as 0")
	}
}

func TestLimitCPUKeepsMinimumQuota(t *testing.T) {
	for cpus, want := range map[float64]string{0.5: "10000 20000", 0.01: "1000 100000"} {
		g := fakeGroup(t, true, map[string]string{"cpu.max": ""})
		if err := g.LimitCPU(cpus); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(filepath.Join(g.cpu, "cpu.max")); string(got) != want {
			t.Errorf("%v CPUs: got %q, %v, want %q", cpus, got, err, want)
		}
	}
}
