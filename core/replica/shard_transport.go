package replica

import (
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/raftlog"
	"github.com/barrage-im/barrage/core/replica/raftnet"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// shardTransport adds to raftnet what depends on the state of the shard: abstentions (abstain.go), waiting for a
// follower that is offline, the size of requests, when heartbeats are sent, and some values in them.
//
// These values are in fields that Raft does not read in a heartbeat, so older releases ignore them. The request's
// Leader is described in heartbeat.go. The response's NoRetryBackoff says that the follower would be a bad leader,
// and its LastLog may be a shortageMark.
type shardTransport struct {
	*raftnet.Transport
	shard   *Shard
	inbound chan raft.RPC // see intercept.go
}

func (t shardTransport) Consumer() <-chan raft.RPC { return t.inbound }

func (t shardTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if raftnet.IsHeartbeat(args) {
		// Wait until the heartbeat is due before encoding it. Otherwise a follower that has just started would get an old index.
		t.AwaitHeartbeat(id)
		t.shard.followers.Update(args.Term, id, func(f *raftnet.Follower) { f.ObserveLeader(t.shard.AppliedIndex(), time.Now()) })

		beat := *args
		beat.Leader = t.shard.encodeHeartbeat(args.Term, id) //nolint:staticcheck // see shardTransport
		err := t.Transport.AppendEntries(id, target, &beat, resp)
		if err == nil {
			t.shard.observeMemory(id, resp)
		}
		return err
	}

	// Wait for an unreachable follower instead of failing. After each failure Raft would back off longer, up to 10 s, even
	// if the follower has returned meanwhile.
	if err := t.shard.awaitReturn(t.shard.ctx, args.Term, string(id)); err != nil {
		return err
	}

	// Raft limits only the number of entries. Over a slow link, a full request would time out again and again.
	limit := max(t.shard.followers.Get(args.Term, string(id)).MaxRequest, minRequest)
	shortened := shorten(args, limit)
	began := time.Now()
	err := t.Transport.AppendEntries(id, target, args, resp)

	// Shrink the limit after a slow or failed request, and grow it after a fast one that was shortened.
	took := time.Since(began)
	switch {
	case err != nil || took > rpcTimeout/2:
		limit /= 4
	case shortened && resp.Success && took < rpcTimeout/8:
		limit *= 2
	}
	t.shard.followers.Update(args.Term, id, func(f *raftnet.Follower) { f.MaxRequest = limit })
	return err
}

// shorten removes the entries beyond limit bytes from a request, but never the first one, and reports whether it removed
// any. It changes the request in place, because Raft reads it afterwards to learn which entries the follower has received.
func shorten(req *raft.AppendEntriesRequest, limit int) bool {
	for i, l := range req.Entries {
		limit -= len(l.Data)
		if limit < 0 && i > 0 {
			req.Entries = req.Entries[:i]
			req.LeaderCommitIndex = min(req.LeaderCommitIndex, l.Index-1)
			req.Leader = nil //nolint:staticcheck // see reachesLeadersLogEnd
			return true
		}
	}
	return false
}

func (t shardTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.Transport.SetHeartbeatHandler(func(call raft.RPC) {
		t.shard.heartbeatMu.RLock()
		defer t.shard.heartbeatMu.RUnlock()

		responses := make(chan raft.RPCResponse, 1)
		handle(raft.RPC{Command: call.Command, RespChan: responses})
		select {
		case response := <-responses:
			if resp, ok := response.Response.(*raft.AppendEntriesResponse); ok && resp.Success {
				now := time.Now()
				beat := call.Command.(*raft.AppendEntriesRequest)
				t.shard.observeHeartbeat(beat.Term, beat.Leader, now) //nolint:staticcheck // see shardTransport
				resp.NoRetryBackoff = t.shard.unfitToLead(now)
				if shortage := t.shard.node.Shortage(); shortage != rpc.Shortage_SHORTAGE_NONE {
					resp.LastLog = shortageMark(shortage)
				}
			}
			call.RespChan <- response
		default: // Raft has stopped, and does not respond
		}
	})
}

// InstallSnapshot sends a snapshot. It records the snapshot's index meanwhile, so that the log keeps the entries that the
// follower needs next: see retention.go.
func (t shardTransport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	t.shard.followers.Update(args.Term, id, func(f *raftnet.Follower) { f.PendingSnapshot = args.LastLogIndex })
	// To send the next entries, Raft needs the term of the snapshot's last entry, even if the log no longer has that entry.
	if first, err := t.shard.logs.FirstIndex(); err == nil && (first == 0 || args.LastLogIndex < first) {
		t.shard.logs.SetPreceding(raftlog.EntryID{Term: args.LastLogTerm, Index: args.LastLogIndex})
	}

	err := t.Transport.InstallSnapshot(id, target, args, resp, data)
	t.shard.followers.Update(args.Term, id, func(f *raftnet.Follower) {
		f.PendingSnapshot = 0
		if err == nil && resp.Success {
			f.Match = max(f.Match, args.LastLogIndex)
		}
	})
	return err
}
