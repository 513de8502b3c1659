package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

// Free space in percent, just below the two thresholds of docs/runbooks/disk-nearly-full.md.
const nearlyFullPercent, fullPercent = 8, 2

// mountSmallDisks mounts n file systems, which use memory only as they fill. Only the seed's processes see them.
func mountSmallDisks(t *testing.T, n int) (dirs []string) {
	t.Helper()
	for range n {
		dir := t.TempDir()
		if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=384m"); err != nil {
			t.Fatalf("mount a tmpfs at %s: %v", dir, err)
		}
		t.Cleanup(func() { succeed(t, unix.Unmount(dir, unix.MNT_DETACH)) })
		dirs = append(dirs, dir)
	}
	return dirs
}

// leaveFree fills a node's small disk with another program's file.
func (s *search) leaveFree(t *testing.T, p *rig.Process, percent int64) (remove func()) {
	t.Helper()
	disk := filepath.Dir(s.data(p))
	if disk == s.Dir {
		t.Fatalf("%s has no disk of its own: set fills in the fault", p.Name)
	}
	var st unix.Statfs_t
	succeed(t, unix.Statfs(disk, &st))
	f, err := os.Create(filepath.Join(disk, "other"))
	succeed(t, err)
	defer f.Close()
	blocks := int64(st.Bavail) - int64(st.Blocks)*percent/100
	for err = unix.EINTR; errors.Is(err, unix.EINTR); {
		err = unix.Fallocate(int(f.Fd()), 0, 0, blocks*st.Bsize)
	}
	succeed(t, err)
	return func() { succeed(t, os.Remove(f.Name())) }
}

func nearlyFillDisk(t *testing.T, s *search, p *rig.Process) func() {
	return s.leaveFree(t, p, nearlyFullPercent)
}

func fillDisk(t *testing.T, s *search, p *rig.Process) func() {
	return s.leaveFree(t, p, fullPercent)
}

// nearlyFillRegion leaves no voter of control and of the default placement with space. The operator must still be able
// to lower the retention.
func nearlyFillRegion(t *testing.T, s *search, _ *rig.Process) func() {
	endOutage := s.beginOutage()
	var removes []func()
	for _, p := range s.regionOf(s.Cores[0]) {
		s.markFaulty(p)
		removes = append(removes, nearlyFillDisk(t, s, p))
	}
	s.pass(3 * time.Second) // nodes measure their disks once a second
	cli, kept := s.CLI(t, 0), rig.KeepEverything().GetRetainMessages()
	before := cli.Run(t, "room", "policy", "show")
	after := strings.ReplaceAll(before, fmt.Sprint("retain_messages: ", kept), fmt.Sprint("retain_messages: ", kept/2))
	if after == before {
		t.Fatalf("no policy keeps %d messages:\n%s", kept, before)
	}
	if err := commandError(cli.Try(t, "room", "policy", "set", tempfile.Write(t, "policies.yaml", after))); err != nil {
		t.Errorf("BROKEN remedy: barrage room policy set: %v", err)
	}
	return func() {
		for _, remove := range removes {
			remove()
		}
		endOutage()
	}
}
