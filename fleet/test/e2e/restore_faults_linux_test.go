package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const (
	frozenBackup   = "../../../core/testdata/backup-level-3/all.backup"
	frozenContents = "2 rooms, 6 messages, 1 sanction, 1 policy"
)

// killAtStep runs a command, and kills it before its n-th system call that creates a folder, renames, removes or syncs. It
// reports whether the command came that far.
func killAtStep(t *testing.T, n int, args ...string) (killed bool) {
	t.Helper()
	runtime.LockOSThread() // only one thread may trace
	defer runtime.UnlockOSThread()
	cmd := exec.Command(args[0], args[1:]...) //nolint:noctx // this function waits for all of its threads
	cmd.SysProcAttr = &syscall.SysProcAttr{Ptrace: true, Setpgid: true}
	succeed(t, cmd.Start())
	defer func() { _ = cmd.Process.Release() }()
	steps := []int{unix.SYS_MKDIRAT, unix.SYS_RENAMEAT, unix.SYS_UNLINKAT, unix.SYS_FSYNC, unix.SYS_FDATASYNC}
	within := map[int]bool{} // a thread stops before and after each call
	for pid := cmd.Process.Pid; ; {
		var status unix.WaitStatus
		thread, err := unix.Wait4(-pid, &status, unix.WALL, nil)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		succeed(t, err)
		if thread == pid && !status.Stopped() {
			if status.ExitStatus() > 0 {
				t.Fatalf("%v: exit code %d", args, status.ExitStatus())
			}
			return killed
		}
		if status.StopSignal() == unix.SIGTRAP|0x80 {
			call, _ := os.ReadFile(fmt.Sprintf("/proc/%d/syscall", thread))
			first, _, _ := strings.Cut(string(call), " ")
			if number, _ := strconv.Atoi(first); slices.Contains(steps, number) {
				within[thread] = !within[thread]
				if within[thread] {
					n--
				}
			}
		}
		if n == 0 && !killed {
			killed = unix.Kill(pid, unix.SIGKILL) == nil
		}
		// These fail for a thread that has ended.
		_ = unix.PtraceSetOptions(thread, unix.PTRACE_O_TRACECLONE|unix.PTRACE_O_TRACESYSGOOD|unix.PTRACE_O_EXITKILL)
		_ = unix.PtraceSyscall(thread, 0)
	}
}

func TestLongAKilledRestoreLeavesNothingHalfDone(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	killRestores(t, 7)
}

func TestRestoreKilledAtEveryStep(t *testing.T) {
	need.Tier(t, need.Full)
	killRestores(t, 1)
}

// killRestores checks that after a kill, a node finds nothing, finds everything, or is told to
// run the command again, which then works. A restore repeats its steps for each shard, so
// stride can leave some of them out.
func killRestores(t *testing.T, stride int) {
	t.Helper()
	o, c := rig.CLI{Program: rig.Binary(t)}, rig.NewCluster(t, rig.Binary(t))
	_, tls := c.Issue(t, pki.Core, "n1")
	dir := filepath.Join(c.Dir, "data")
	restore := []string{"core", "restore", "--from", frozenBackup, "--data", dir, "--advertise", "127.0.0.1:1", "--yes"}
	setAside := []string{"core", "set-aside", "--data", dir, "--name", "old"}
	whole := func(dir string) bool {
		out, err := o.TryLocal(t, "core", "inspect", dir)
		return err == nil && strings.Contains(out, frozenContents)
	}
	for result, command := range map[string][]string{dir: restore, filepath.Join(dir, "set-aside-old"): setAside} {
		increment := 1
		if result == dir {
			increment = stride
		}

		refusals, step := 0, 1
		for killed := true; killed; step += increment {
			succeed(t, os.RemoveAll(dir))
			if result != dir {
				o.RunLocal(t, restore...)
			}
			killed = killAtStep(t, step, append([]string{o.Program}, command...)...)
			if whole(result) || killed && whole(dir) {
				continue
			}
			switch out, _ := o.TryLocal(t, "core", "--node", "n1", "--data", dir, "--tls", tls, "--listen", "127.0.0.1:0", "--ops-listen", "off"); {
			case strings.Contains(out, "has not finished"):
				refusals++
			case !strings.Contains(out, "this node has no data"):
				t.Fatalf("%s, killed at step %d: the node says\n%s", command[1], step, out)
			}
			o.RunLocal(t, command...)
			if !whole(result) {
				t.Fatalf("%s, killed at step %d and run again: the data is not whole", command[1], step)
			}
		}
		t.Logf("%s: %d steps, after %d of which the node refused to start", command[1], step, refusals)
		if refusals == 0 {
			t.Errorf("%s was never killed half-way", command[1])
		}
	}
}

func TestFullDiskStopsBackupAndRestore(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	need.Root(t, "to mount a file system")
	disk := t.TempDir()
	succeed(t, unix.Mount("tmpfs", disk, "tmpfs", 0, "size=64m"))
	t.Cleanup(func() { succeed(t, unix.Unmount(disk, 0)) })
	leave := func(bytes int64) {
		var fs unix.Statfs_t
		succeed(t, unix.Statfs(disk, &fs))
		succeed(t, unix.Mount("tmpfs", disk, "tmpfs", unix.MS_REMOUNT, fmt.Sprint("size=", int64(fs.Blocks-fs.Bfree)*fs.Bsize+bytes)))
	}
	o := startDev(t).operator
	o.Run(t, "core", "backup", "--out", disk, "--keep", "1")
	leave(0)
	o.Refused(t, []string{"the disk is full"}, "core", "backup", "--out", disk, "--keep", "1")
	for room := int64(0); ; room = 2*room + 4096 {
		if left, _ := os.ReadDir(disk); len(left) != 2 {
			t.Fatalf("the disk has %v, want only the first backup and its mark", left)
		}
		leave(room)
		out, err := o.TryLocal(t, "core", "restore", "--from", disk, "--data", filepath.Join(disk, "data"), "--advertise", "127.0.0.1:1", "--yes")
		if err == nil {
			break
		} else if !strings.Contains(out, "the disk is full") {
			t.Fatalf("with %d bytes: %v\n%s", room, err, out)
		}
	}
	o.RunLocal(t, "core", "inspect", filepath.Join(disk, "data"))
}
