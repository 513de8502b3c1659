package replica

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica/store"
)

var errInjected = errors.New("injected failure")

// A fallibleTally is a tally that rejects states with certain keys.
type fallibleTally struct{ tally }

func (f *fallibleTally) Load(r machine.Reader) error {
	return errors.Join(f.tally.Load(r), rejectKey(r, "unloadable"))
}

func (*fallibleTally) Verify(r machine.Reader) error { return rejectKey(r, "inconsistent") }

func rejectKey(r machine.Reader, key string) error {
	_, found, err := r.Get([]byte(key))
	if found {
		return errInjected
	}
	return err
}

// An idleReplica has no members, so Raft leaves it alone. The test takes Raft's part, and waits for no election.
type idleReplica struct {
	*Shard
	t        *testing.T
	cluster  *cluster
	host     *member
	diskUsed atomic.Uint64 // of idleDiskSize
}

const idleDiskSize = 100 << 30

// withIdleReplica runs a subtest with a replica of shard 1 that has applied one entry.
func withIdleReplica(t *testing.T, name string, test func(*idleReplica)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		r := &idleReplica{t: t}
		r.cluster = newCluster(t, func(cfg *Config) {
			cfg.Disk.Measure = func() (uint64, uint64) { return idleDiskSize - r.diskUsed.Load(), idleDiskSize }
			cfg.Machine = func(uint32) machine.Machine { return &fallibleTally{tally{wide: true}} }
		})
		r.host = r.cluster.must(r.cluster.open("a", "", nil))
		r.Shard = r.host.Shard(1)

		eventually(t, "the first verification", r.verified.Load)
		r.wantError(r.applyEntry(r.appendEntry(goodEntry)), nil)
		test(r)
	})
}

var goodEntry = string(tallyFrame(nil, 1, tallyBatch("acknowledged")))

func (r *idleReplica) appendEntry(payload string) *raft.Log {
	r.t.Helper()
	last, err := r.logs.LastIndex()
	r.wantError(err, nil)
	entry := &raft.Log{Index: last + 1, Term: 1, Type: raft.LogCommand, Data: []byte(payload)}
	r.wantError(r.logs.StoreLog(entry), nil)
	return entry
}

func (r *idleReplica) applyEntry(entry *raft.Log) error {
	result, _ := fsm{r.Shard}.Apply(entry).(failed)
	return result.err
}

// breakStore makes the next write to the state store fail.
func (r *idleReplica) breakStore() { r.unstored.batch.SetErr(errInjected) }

func (r *idleReplica) install(snapshot []byte) error {
	return fsm{r.Shard}.Restore(io.NopCloser(bytes.NewReader(snapshot)))
}

func (r *idleReplica) wantError(got, want error) {
	r.t.Helper()
	if !errors.Is(got, want) {
		r.t.Fatalf("got the error %v, want %v", got, want)
	}
}

// wantUnchanged checks that the replica has applied only its first entry.
func (r *idleReplica) wantUnchanged() {
	r.t.Helper()
	if got := r.AppliedIndex(); got != 1 {
		r.t.Errorf("the state is at index %d, want 1", got)
	}
	if got := count(r.host, 1); got != 1 {
		r.t.Errorf("the machine has %d batches, want 1", got)
	}
}

// singleKey is a state that can only be scanned as a whole.
type singleKey struct {
	machine.Reader
	key string
}

func (s singleKey) Scan(_, _ []byte, _ bool, visit func(key, value []byte) bool) error {
	visit([]byte(s.key), []byte("value"))
	return nil
}

// snapshotWith returns the snapshot of a state with one key.
func snapshotWith(t *testing.T, shard uint32, index uint64, key string) []byte {
	t.Helper()
	var stream bytes.Buffer
	if _, err := store.WriteStream(&stream, store.StreamHeader{Shard: shard, Marker: index, Applied: index, Term: 1}, singleKey{key: key}); err != nil {
		t.Fatal(err)
	}
	return stream.Bytes()
}

func TestBadSnapshotLeavesTheStateUnchanged(t *testing.T) {
	t.Parallel()
	intact := snapshotWith(t, 1, 100, "key")

	withIdleReplica(t, "one after the other", func(r *idleReplica) {
		for _, tc := range []struct {
			name     string
			snapshot []byte
			want     error
		}{
			{"of another shard", snapshotWith(t, 2, 100, "key"), ErrCorrupt},
			{"without a header", intact[:3], ErrCorrupt},
			{"without its end", intact[:len(intact)-1], ErrCorrupt},
			{"with a changed value", bytes.Replace(intact, []byte("value"), []byte("valve"), 1), ErrCorrupt},
			{"inconsistent", snapshotWith(t, 1, 100, "inconsistent"), errInjected},
			{"unloadable", snapshotWith(t, 1, 100, "unloadable"), errInjected},
			{"not newer than the state", snapshotWith(t, 1, 1, "key"), nil},
		} {
			r.t.Log("a snapshot", tc.name)
			r.wantError(r.install(tc.snapshot), tc.want)
			r.wantUnchanged()
		}

		// Nothing of them is left to spoil the next one.
		r.wantError(r.install(intact), nil)
		if got := r.AppliedIndex(); got != 100 {
			r.t.Errorf("the state is at index %d, want 100", got)
		}
	})
}

func TestEntryIsAppliedOnceAndOnlyIfIntact(t *testing.T) {
	t.Parallel()
	withIdleReplica(t, "repeated, then damaged", func(r *idleReplica) {
		first := &raft.Log{}
		r.wantError(r.logs.GetLog(1, first), nil)
		r.wantError(r.applyEntry(first), nil)
		r.wantUnchanged()

		damaged := r.appendEntry(goodEntry)
		damaged.Data[0] ^= 1
		r.wantError(r.applyEntry(damaged), ErrCorrupt)

		// The replica must not skip it.
		r.wantError(r.applyEntry(r.appendEntry(goodEntry)), ErrCorrupt)
		r.wantError(r.install(snapshotWith(t, 1, 100, "key")), ErrCorrupt)
		r.wantUnchanged()
	})
}

// The store is then behind the machine. Whoever used it would serve old data, or truncate entries that it lacks.
func TestFailedStoreIsNotUsed(t *testing.T) {
	t.Parallel()
	for name, use := range map[string]func(r *idleReplica) error{
		"a reader": func(r *idleReplica) error {
			state, closer := r.Reader()
			return errors.Join(rejectKey(state, "none"), closer.Close())
		},
		"a view": func(r *idleReplica) (err error) {
			r.View(func(_ machine.Machine, state machine.Reader) { err = rejectKey(state, "none") })
			return err
		},
		"a checksum": func(r *idleReplica) error { return r.applyEntry(r.appendEntry(checksumEntry)) },
		"a truncation": func(r *idleReplica) error {
			return ownSnapshot{r.Shard}.Persist(&sink{s: r.snaps, meta: raft.SnapshotMeta{Index: 1}})
		},
		"a snapshot for a peer": func(r *idleReplica) error {
			_, _, err := r.snaps.stream(raft.SnapshotMeta{Index: 1})
			return err
		},
		"a snapshot from a peer": func(r *idleReplica) error { return r.install(snapshotWith(t, 1, 1, "key")) },
		"a wipe":                 func(r *idleReplica) error { return r.wipeState(t.Context()) },
	} {
		withIdleReplica(t, name, func(r *idleReplica) {
			r.breakStore()

			r.wantError(use(r), errInjected)
			r.wantError(r.node.fatalErr(), errInjected)
		})
	}
}

// block puts a directory where the replica will write or read a file.
func (r *idleReplica) block(name string) {
	r.t.Helper()
	path := filepath.Join(r.node.cfg.Dir, name)
	removeAll(r.t, path)
	r.wantError(os.MkdirAll(filepath.Join(path, "not empty"), 0o700), nil)
}

// receive passes a peer's snapshot to the snapshot store.
func (r *idleReplica) receive(index uint64) (snapshot []byte) {
	r.t.Helper()
	snapshot = snapshotWith(r.t, 1, index, "key")
	sink, err := r.snaps.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 0, nil)
	r.wantError(err, nil)
	_, err = sink.Write(snapshot)
	r.wantError(err, nil)

	r.wantError(sink.Close(), nil)
	r.wantError(errors.Join(sink.Close(), sink.Cancel()), nil) // neither may remove the file
	return snapshot
}

func TestOnlyTheNewestReceivedSnapshotIsKept(t *testing.T) {
	t.Parallel()
	withIdleReplica(t, "two snapshots", func(r *idleReplica) {
		r.receive(100)
		r.receive(200)

		files, err := os.ReadDir(r.snaps.dir)
		r.wantError(err, nil)
		if len(files) != 1 || files[0].Name() != receivedPrefix+"1-200" {
			r.t.Errorf("the files are %v, want only the second snapshot", files)
		}
	})
}

// Each of these files must be durable before data is given up.
func TestStepFailsIfItsRecordCannotBeWritten(t *testing.T) {
	t.Parallel()
	const mark = "shard-1/snapshots/" + markFile

	for name, tc := range map[string]struct {
		file string
		step func(r *idleReplica) error
	}{
		"truncate the log":   {mark, func(r *idleReplica) error { return ownSnapshot{r.Shard}.Persist(&sink{s: r.snaps}) }},
		"install a snapshot": {mark, func(r *idleReplica) error { return r.install(r.receive(100)) }},
		"delete the replica": {"shard-1" + deletedSuffix, func(r *idleReplica) error { return r.node.DeleteShard(1) }},
		"discard its state":  {leftoversFile, func(r *idleReplica) error { return r.node.DeleteShard(1) }},
		"vote again":         {"shard-1/" + abstainFile, func(r *idleReplica) error { r.endAbstention(); return r.node.fatalErr() }},
	} {
		withIdleReplica(t, name, func(r *idleReplica) {
			r.block(tc.file)

			if tc.step(r) == nil {
				r.t.Error("the step has succeeded")
			}
			_, err := os.Stat(filepath.Join(r.node.cfg.Dir, "shard-1", "log"))
			r.wantError(err, nil)
		})
	}
}

// A file that cannot be read must not count as absent.
func TestNodeDoesNotStartWithUnreadableRecords(t *testing.T) {
	t.Parallel()
	for _, file := range []string{
		nodeFile, leftoversFile, "shard-1" + deletedSuffix,
		"shard-1/" + abstainFile, "shard-1/" + differsFile, "shard-1/" + wipedFile, "shard-1/snapshots/" + markFile,
	} {
		withIdleReplica(t, file, func(r *idleReplica) {
			r.cluster.stop("a")
			r.block(file)

			_, err := r.cluster.restart(r.host, nil)
			r.wantError(err, syscall.EISDIR)
		})
	}
}

func TestNodeDoesNotStartWithInconsistentData(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		damage func(r *idleReplica) error
		want   error
	}{
		"a state that cannot be loaded": {func(r *idleReplica) error { return setKey(r.host, 1, []byte("unloadable"), nil) }, errInjected},
		"a state ahead of the log":      {func(r *idleReplica) error { return r.node.store.SwitchTo(1, store.Position{Index: 5}) }, ErrCorrupt},
		"damaged first members":         {func(r *idleReplica) error { return r.node.store.SetOrigin(1, []byte{0xff}) }, ErrCorrupt},
		"a deletion without a term":     {func(r *idleReplica) error { return os.WriteFile(deletedFile(r.node.cfg.Dir, 1), nil, 0o600) }, ErrCorrupt},
		"an entry that cannot be replayed": {
			func(r *idleReplica) error { return r.logs.SetApplied(r.appendEntry("short").Index) }, errPoison,
		},
	} {
		withIdleReplica(t, name, func(r *idleReplica) {
			r.wantError(r.storeApplied(), nil)
			r.wantError(tc.damage(r), nil)
			r.cluster.stop("a")

			_, err := r.cluster.restart(r.host, nil)
			r.wantError(err, tc.want)
		})
	}
}

func TestMarkIsCheckedBeforeItIsDecoded(t *testing.T) {
	t.Parallel()
	mark, err := formatMark(&raft.SnapshotMeta{Index: 100})
	if err != nil {
		t.Fatal(err)
	}

	if _, err := parseMark(bytes.Replace(mark, []byte("100"), []byte("900"), 1)); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a changed index: got %v, want %v", err, ErrCorrupt)
	}
	mark[0]++
	if _, err := parseMark(mark); !errors.Is(err, ErrNewerSchema) {
		t.Errorf("a newer schema: got %v, want %v", err, ErrNewerSchema)
	}
}

func TestNewShardNeverReplacesData(t *testing.T) {
	t.Parallel()
	fill := func(d *Draft) error { return errors.Join(d.Put([]byte("key"), nil), d.Commit()) }

	withIdleReplica(t, "a number that was used", func(r *idleReplica) {
		if r.node.SeedShard(1, fill) == nil {
			r.t.Error("an open shard was seeded")
		}

		r.wantError(r.node.DeleteShard(1), nil)
		if r.node.SeedShard(1, fill) == nil {
			r.t.Error("a deleted shard was seeded")
		}

		// The store's keys have 16 bits for the shard.
		if _, err := r.node.OpenShard(1<<16 + 1); err == nil {
			r.t.Error("a shard with the keys of shard 1 was opened")
		}
	})

	withIdleReplica(t, "a copy that fails", func(r *idleReplica) {
		err := r.node.SeedShard(2, func(d *Draft) error { return errors.Join(fill(d), errInjected) })
		r.wantError(err, errInjected)

		if empty, _ := r.node.store.Empty(store.ShardRange(2)); !empty {
			r.t.Error("half of the shard is left")
		}
	})
}

func TestStoppedNodeAsksToBeReopenedWithEnoughSpace(t *testing.T) {
	t.Parallel()
	withIdleReplica(t, "space returns", func(r *idleReplica) {
		for _, free := range []uint64{0, 600 << 20} {
			r.diskUsed.Store(idleDiskSize - free)
			r.node.disk.check()
			if len(r.host.fatal) > 0 {
				r.t.Fatalf("with %d free bytes, the node has ended: %v", free, <-r.host.fatal)
			}
		}

		r.diskUsed.Store(idleDiskSize - 3<<30)
		r.node.disk.check()
		if len(r.host.fatal) == 0 {
			r.t.Fatal("the node stays stopped")
		}
		if err := <-r.host.fatal; !ShouldReopen(err) {
			r.t.Errorf("got %v, want a request to reopen the node", err)
		}
	})
}

// The last free bytes are needed to keep the existing data readable.
func TestNothingIsAddedToAFullDisk(t *testing.T) {
	t.Parallel()
	withIdleReplica(t, "each kind of write", func(r *idleReplica) {
		r.diskUsed.Store(idleDiskSize)
		r.node.disk.check()

		incoming := &sink{s: r.snaps}
		_, err := incoming.Write([]byte("snapshot"))
		r.wantError(err, ErrDiskFull)
		r.wantError(incoming.Cancel(), nil)

		r.wantError(r.install(snapshotWith(t, 1, 100, strings.Repeat("k", maxBatchBytes))), ErrDiskFull)
		r.wantError(r.node.SeedShard(2, (*Draft).Commit), ErrDiskFull)
		r.wantError(r.node.scrub(t.Context()), ErrDiskFull)
		r.wantError(r.wipeState(t.Context()), ErrDiskFull)
		r.wantError(submit(r.host, 1, "new").err, ErrDiskFull)

		_, err = r.node.OpenShard(3)
		r.wantError(err, ErrStopped)
	})
}

// Writes to the open files would still succeed, but the next start would not find them.
func TestReplacedDataDirectoryIsNoticed(t *testing.T) {
	t.Parallel()
	opened, err := os.Stat(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}

	monitor := &diskMonitor{node: &Node{cfg: Config{Dir: t.TempDir()}}, openedDir: opened}
	if monitor.checkDir() == nil {
		t.Error("another directory is accepted")
	}
}

func TestStartCompletesAnInterruptedSnapshot(t *testing.T) {
	t.Parallel()
	withIdleReplica(t, "before Raft has cleared the log", func(r *idleReplica) {
		r.wantError(r.install(r.receive(100)), nil)
		r.receive(200)
		r.cluster.stop("a")

		s := r.cluster.must(r.cluster.restart(r.host, nil)).Shard(1)

		r.wantError(s.logs.StoreLog(&raft.Log{Index: 101, Term: 1, Type: raft.LogNoop}), nil)
		_, err := os.Stat(filepath.Join(s.snaps.dir, receivedPrefix+"1-200"))
		r.wantError(err, os.ErrNotExist)
	})
}

// After a crash, a state that is ahead of its log would look like a damaged log.
func TestEntryIsNotAppliedBeforeItIsWritten(t *testing.T) {
	t.Parallel()
	disks := &slowDisks{release: make(chan struct{})}
	defer disks.free()
	c := newCluster(t, disks.tune)
	s := c.must(c.open("a", "", func(cfg *Config) {
		// With other voters, a leader's write goes on in the background.
		cfg.Heartbeat = time.Hour
		cfg.Bootstrap = []Peer{{"a", cfg.Address, true}, {"b", "127.0.0.1:1", true}, {"c", "127.0.0.1:2", true}}
	})).Shard(1)
	disks.node.Store(new("a"))
	entry := &raft.Log{Index: s.LastIndex() + 1, Term: 1, Type: raft.LogCommand, Data: []byte(goodEntry)}
	if err := s.logs.StoreLog(entry); err != nil {
		t.Fatal(err)
	}

	applied := make(chan any, 1)
	go func() { applied <- fsm{s}.Apply(entry) }()

	select {
	case <-applied:
		t.Fatal("the entry was applied while its write hangs")
	case <-time.After(100 * time.Millisecond):
	}
	disks.free()
	<-applied
}

func TestIncompleteSnapshotFileIsNotKept(t *testing.T) {
	t.Parallel()
	withIdleReplica(t, "empty, or not synced", func(r *idleReplica) {
		r.wantError((&sink{s: r.snaps}).Close(), ErrCorrupt)

		unsynced := &sink{s: r.snaps}
		_, err := unsynced.Write([]byte("snapshot"))
		r.wantError(errors.Join(err, unsynced.f.Close()), nil)
		r.wantError(unsynced.Close(), os.ErrClosed)
	})
}
