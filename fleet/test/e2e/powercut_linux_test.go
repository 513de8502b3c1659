package e2e

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// ext4Shutdown is EXT4_IOC_SHUTDOWN; noLogFlush makes the file system discard
// everything that was not synced, its own journal included, as a power cut
// does (linux/fs/ext4/ext4.h).
const (
	ext4Shutdown = 0x8004587D
	noLogFlush   = uint32(2)
)

// volume is a small ext4 file system in an image file, which can lose power.
type volume struct {
	image string
	dir   string
}

// newVolume creates and mounts a volume. It skips the test with a message where that is not
// possible: not root, or no loop devices.
func newVolume(t *testing.T, name string, megabytes int) *volume {
	t.Helper()
	need.Root(t, "to mount file systems that lose what was not synced")
	need.Program(t, "mkfs.ext4")
	base := t.TempDir()
	v := &volume{image: filepath.Join(base, name+".img"), dir: filepath.Join(base, name)}
	if err := os.Mkdir(v.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	f, err := os.Create(v.image)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(f.Truncate(int64(megabytes)<<20), f.Close()); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "mkfs.ext4", "-q", "-F", "-E", "lazy_itable_init=0,lazy_journal_init=0", v.image).CombinedOutput(); err != nil {
		t.Fatalf("mkfs.ext4: %v: %s", err, out)
	}
	if err := v.mount(); err != nil {
		t.Skipf("needs loop devices: %v", err)
	}
	t.Cleanup(func() {
		if err := v.unmount(); err != nil {
			t.Errorf("leave nothing mounted: %v", err)
		}
	})
	return v
}

func (v *volume) mount() error {
	out, err := exec.Command("mount", "-o", "loop", v.image, v.dir).CombinedOutput() //nolint:noctx // also used in clean-up, after the test's context
	if err != nil {
		return fmt.Errorf("mount %s: %w: %s", v.dir, err, out)
	}
	return nil
}

func (v *volume) unmount() error {
	out, err := exec.Command("umount", v.dir).CombinedOutput() //nolint:noctx // also used in clean-up, after the test's context
	if err != nil {
		return fmt.Errorf("umount %s: %w: %s", v.dir, err, out)
	}
	// Removing the directory also unmounts it in other namespaces. Otherwise the next mount would get the dead file system.
	return errors.Join(os.Remove(v.dir), os.Mkdir(v.dir, 0o755))
}

// cutPower ends the processes and cuts all volumes at once: what was not synced
// is gone after the next mount.
//
// The processes are killed first, because ext4 may report a false success. A sync that is in
// progress when the file system is shut down may succeed, although data in preallocated blocks,
// such as a log's, will read as zeros (Linux 6.18: in 13 of 100 cuts). A killed process cannot
// pass that result on, just like a machine without power.
func cutPower(volumes []*volume, processes ...*rig.Process) error {
	// A process that another test starts meanwhile would inherit the descriptors for a moment, and keep a volume busy.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fds := make([]int, 0, len(volumes))
	defer func() {
		for _, fd := range fds {
			unix.Close(fd)
		}
	}()
	for _, v := range volumes {
		fd, err := unix.Open(v.dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
		if err != nil {
			return fmt.Errorf("open %s: %w", v.dir, err)
		}
		fds = append(fds, fd)
	}
	for _, p := range processes {
		p.Signal(unix.SIGKILL)
	}
	for i, fd := range fds {
		flags := noLogFlush
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), ext4Shutdown, uintptr(unsafe.Pointer(&flags))); errno != 0 {
			return fmt.Errorf("cut %s: %w", volumes[i].dir, errno)
		}
	}
	for _, p := range processes {
		if !p.Wait(rig.Timeout) {
			return fmt.Errorf("%s does not end", p.Name)
		}
	}
	return nil
}

// A synced file survives the cut and an unsynced one does not: without this
// the power-cut test would prove nothing.
func TestVolumeLosesWhatWasNotSynced(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	v := newVolume(t, "probe", 32)
	other := exec.CommandContext(t.Context(), "sleep", "600") // as "ip netns exec" in another test, it has a copy of the mount
	other.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = other.Wait() })
	synced, unsynced := filepath.Join(v.dir, "synced"), filepath.Join(v.dir, "unsynced")
	f, err := os.Create(synced)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteString("kept"); err != nil {
		t.Fatal(err)
	}
	d, err := os.Open(v.dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(f.Sync(), f.Close(), d.Sync(), d.Close()); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(unsynced, []byte("lost"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := cutPower([]*volume{v}); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(v.unmount(), v.mount()); err != nil {
		t.Fatal(err)
	}
	if b, err := os.ReadFile(synced); err != nil || string(b) != "kept" {
		t.Errorf("the synced file reads %q, %v; want \"kept\"", b, err)
	}
	if b, err := os.ReadFile(unsynced); err == nil && len(b) > 0 {
		t.Errorf("the unsynced file survived the cut (%q): the volume loses nothing", b)
	}
}

// syncerFile names the file to which this binary, started as a child, writes increasing
// numbers. It reports each number after syncing it.
const syncerFile = "BARRAGE_TEST_SYNCER"

const (
	syncerRecord = 704
	syncerLast   = 20 * time.Millisecond // the longest time from the first sync to the power cut
)

// Everything that a process has reported as synced survives the cut. Without this the power-cut
// test would blame the log for what the file system did.
func TestVolumeKeepsEverySyncThatWasReported(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	if name := os.Getenv(syncerFile); name != "" {
		countAndSync(t, name)
		return
	}
	v := newVolume(t, "probe", 64)
	name := filepath.Join(v.dir, "log")
	s := seed(t)
	source := rand.New(rand.NewPCG(s, 3))
	reported := 0
	for range 40 {
		if err := preallocate(name); err != nil {
			t.Fatal(err)
		}
		p := &rig.Process{
			Name: "syncer", Program: os.Args[0], Args: []string{"-test.run=^TestVolumeKeepsEverySyncThatWasReported$"},
			Env: []string{syncerFile + "=" + name}, LogFile: filepath.Join(t.TempDir(), "syncer"),
		}
		p.Start(t)
		for begun := time.Now(); time.Since(begun) < 10*time.Second; { // a busy machine is slow to start it
			if st, err := os.Stat(p.LogFile); err == nil && st.Size() > 0 {
				break
			}
			time.Sleep(time.Millisecond)
		}
		time.Sleep(between(source, 0, syncerLast)) // when the power is cut
		if err := cutPower([]*volume{v}, p); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(v.unmount(), v.mount()); err != nil {
			t.Fatal(err)
		}
		announced, err := os.ReadFile(p.LogFile)
		if err != nil {
			t.Fatal(err)
		}
		kept, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		n := bytes.Count(announced, []byte("\n"))
		reported += n
		for i := range n {
			if at := i * syncerRecord; binary.LittleEndian.Uint64(kept[at:]) != uint64(i+1) {
				t.Fatalf("%d syncs were reported and record %d is lost", n, i+1)
			}
		}
	}
	if reported < 100 {
		t.Errorf("only %d syncs were reported in 40 cuts: they prove nothing", reported)
	}
	t.Logf("%d syncs reported in 40 cuts, each of them kept", reported)
}

// preallocate makes a file of blocks that were never written.
func preallocate(name string) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	d, err := os.Open(filepath.Dir(name))
	if err != nil {
		return err
	}
	return errors.Join(unix.Fallocate(int(f.Fd()), 0, 0, 8<<20), f.Sync(), f.Close(), d.Sync(), d.Close())
}

func countAndSync(t *testing.T, name string) {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	record := make([]byte, syncerRecord)
	for i := range (8 << 20) / syncerRecord {
		binary.LittleEndian.PutUint64(record, uint64(i+1))
		if _, err := f.WriteAt(record, int64(i)*syncerRecord); err != nil {
			return
		}
		if err := unix.Fdatasync(int(f.Fd())); err != nil {
			return
		}
		os.Stdout.WriteString("synced\n")
	}
}

// All cores lose power at once, again and again, on file systems that keep
// only what was synced: every acknowledged message is there afterwards (C4).
func TestPowerCutLosesNothingAcknowledged(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	cutPowerUnderLoad(t, 3)
}

// The same test, with each power cut at a different moment of the load.
func TestLongPowerCutsLoseNothingAcknowledged(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	cutPowerUnderLoad(t, 20)
}

func cutPowerUnderLoad(t *testing.T, disconnects int) {
	t.Helper()
	s := seed(t)
	source := rand.New(rand.NewPCG(s, 2))
	var volumes []*volume
	var dirs []string
	for i := range rig.CoreCount {
		v := newVolume(t, "c"+strconv.Itoa(i+1), 1500)
		volumes, dirs = append(volumes, v), append(dirs, v.dir)
	}
	c := rig.StartCluster(t, rig.ClusterOptions{DataDirs: dirs, Shards: 3})
	l := rig.StartLoad(t, c, rig.LoadOptions{Rooms: 20, PerRoom: 2, Interval: 20 * time.Millisecond, Seed: s})
	for disconnect := range disconnects {
		l.Progress(t, 300)
		time.Sleep(between(source, 0, time.Second)) // when the power is cut
		if err := cutPower(volumes, c.Cores...); err != nil {
			t.Fatal(err)
		}
		for _, v := range volumes {
			if err := v.unmount(); err != nil {
				t.Fatal(err)
			}
			if err := v.mount(); err != nil {
				t.Fatal(err)
			}
		}
		rig.Launch(t, c.Cores...)
		t.Logf("cut %d of %d: %d acknowledged so far", disconnect+1, disconnects, l.Acked.Load())
	}
	l.Finish(t)
}
