package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// searchStories are faults of several steps, which chance would hardly put together. Each has a round of its own.
var searchStories = []fault{newestDamaged, newestLost, farBehind, needsCopy}

var (
	newestDamaged = fault{name: "newest-damaged", class: onCluster, begin: loseWrites(damageNewest), spoils: true}
	newestLost    = fault{name: "newest-lost", class: onCluster, begin: loseNewest, spoils: true}
	farBehind     = fault{name: "far-behind", class: onCluster, begin: fallBehind(false)}
	needsCopy     = fault{name: "needs-copy", class: onCluster, begin: fallBehind(true), flags: []string{"--storage-log-bytes", "1MiB"}}
)

// loseWrites lets the victim and one other node store messages that the third one lacks. Then that other node is away, and
// spoil restarts the victim without these messages. If it voted now, it would elect a leader that lacks them.
func loseWrites(spoil beginFault) beginFault {
	return func(t *testing.T, s *search, p *rig.Process) func() {
		lagging := s.otherCore(p)
		region := s.regionOf(p)
		complete := region[slices.IndexFunc(region, func(q *rig.Process) bool { return q != p && q != lagging })]
		lagging.Kill()
		s.progress(t, 400) // several seconds, so that every shard has a leader again
		t.Logf("%s: %s lags, and %s goes away", time.Now().Format(time.StampMilli), lagging.Name, complete.Name)
		endOutage := s.beginOutage()
		complete.Kill()
		spoil(t, s, p)
		s.start(t, lagging)
		s.pass(6 * time.Second) // enough for several elections
		return func() {
			s.start(t, complete)
			endOutage()
		}
	}
}

// loseNewest makes a new backup first: the one from the beginning may be of a node that was replaced since.
func loseNewest(t *testing.T, s *search, p *rig.Process) func() {
	p.Signal(syscall.SIGSTOP)
	succeed(t, os.RemoveAll(s.data(p)+".old"))
	runTool(t, "", "cp", "-a", s.data(p), s.data(p)+".old")
	p.Signal(syscall.SIGCONT)
	return loseWrites(restoreOldDirectory)(t, s, p)
}

// damageNewest kills a node, changes a byte in the last entries of each room shard's log, and starts it again.
func damageNewest(t *testing.T, s *search, p *rig.Process) func() {
	id := s.idOf(t, p)
	p.Kill()
	for _, shard := range rpc.RoomShards(s.state) {
		if s.sixNodes && !rpc.ReplicasOf(s.state, shard).Holds(id) {
			continue
		}
		files, err := filepath.Glob(filepath.Join(s.data(p), fmt.Sprint("shard-", shard), "log", "*.wal"))
		if err != nil || len(files) == 0 {
			t.Fatalf("shard %d of %s has no log: %v", shard, p.Name, err)
		}
		path := slices.Max(files)
		b, err := os.ReadFile(path)
		succeed(t, err)
		if used := len(bytes.TrimRight(b, "\x00")); used > 0 {
			b[used-1-s.source.IntN(min(used, 4096))] ^= 0x10
			succeed(t, os.WriteFile(path, b, 0o600))
		}
	}
	s.start(t, p)
	return func() {}
}

// trailingEntries is how many entries a log always keeps.
const trailingEntries = 512

// fallBehind keeps a node away until a leader has made a snapshot far beyond the end of that node's log. It must then
// catch up: with a copy if the leader had no space for the entries, and otherwise without one.
func fallBehind(copies bool) beginFault {
	return func(t *testing.T, s *search, p *rig.Process) func() {
		const room = "bulk"
		p.Kill()
		end := s.fill(t, room, trailingEntries+100, "more")
		// Raft looks every 30 to 60 s whether a snapshot is due, and the first look may have come too early.
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute+rig.Timeout)
		defer cancel()
		rig.Eventually(t, ctx, "wait for a snapshot", func() error {
			time.Sleep(time.Second) // each request costs a handshake
			shard, err := s.replicaOf(ctx, s.Cores[(slices.Index(s.Cores, p)+1)%rig.CoreCount], room)
			other, otherErr := s.replicaOf(ctx, s.Cores[(slices.Index(s.Cores, p)+2)%rig.CoreCount], room)
			if other.GetState() == "leader" {
				shard = other
			}
			if shard.GetState() != "leader" || shard.GetSnapshotIndex() < end {
				return errors.Join(fmt.Errorf("no leader has one of index %d: %v", end, shard), err, otherErr)
			}
			return nil
		})
		s.pass(time.Second) // the truncation follows the snapshot
		return func() {
			s.start(t, p)
			s.until(t, "BROKEN catch-up", func() error {
				shard, err := s.replicaOf(t.Context(), p, room)
				if err == nil && shard.GetAppliedIndex() < end {
					err = fmt.Errorf("%s has applied %d of more than %d entries of shard %d", p.Name, shard.GetAppliedIndex(), end, shard.GetShard())
				}
				return err
			})
			got := metric(t, p, `barrage_replica_snapshot_bytes_total{direction="received"}`)
			t.Logf("%s has received %v bytes of snapshots", p.Name, got)
			if got > 0 && !copies {
				t.Errorf("BROKEN catch-up: %s needed a copy, although storage.log_bytes has space for all entries", p.Name)
			}
		}
	}
}

// fill publishes n messages, each in an entry of its own, and returns the index that the room's shard has reached.
func (s *search) fill(t *testing.T, room string, n int, text string) (index uint64) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*rig.Timeout)
	defer cancel()
	conn, err := s.Dial(ctx, "filler", s.Endpoints...)
	succeed(t, err)
	defer conn.Close()
	in, err := conn.Join(ctx, room, client.JoinOptions{}, client.Events{})
	succeed(t, err)
	batch := time.Now().UnixNano()
	for i := range n {
		rig.Eventually(t, ctx, "BROKEN service: fill "+room, func() error {
			_, err := in.Publish(ctx, client.Message{Key: fmt.Sprint(batch, "/", i), Kind: "chat", Text: text})
			return err
		})
	}
	for _, p := range s.Cores {
		shard, _ := s.replicaOf(ctx, p, room) // one node is away
		index = max(index, shard.GetCommitIndex())
	}
	if index == 0 {
		t.Fatal("no core node gives its status")
	}
	return index
}

// replicaOf returns the status of a node's replica of the shard that has a room.
func (s *search) replicaOf(ctx context.Context, p *rig.Process, room string) (found *rpc.ShardStatus, _ error) {
	i := slices.Index(s.Cores, p)
	err := s.CallNode(ctx, i, func(ctx context.Context, op rpc.OperatorClient) error {
		st, err := op.GetNode(ctx, &rpc.StatusRequest{})
		id, _ := rpc.ShardOf(s.state, room)
		for _, found = range st.GetShards() {
			if found.GetShard() == id {
				return nil
			}
		}
		found = nil
		return errors.Join(fmt.Errorf("%s does not tell of shard %d", p.Name, id), err)
	})
	return found, err
}
