package replica

import (
	"context"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/election"
	"github.com/barrage-im/barrage/core/replica/raftlog"
)

// intercept is the goroutine that stands between the peers and the local Raft. It passes each request on, except where
// Raft would get it wrong or knows too little:
//
//	pre-vote  refused during an abstention (abstain.go), and briefly for a slow candidate (slow_leader.go)
//	vote      refused during an abstention; otherwise the response gets this replica's clock (clock_election.go)
//	entries   may end an abstention and set the clock; those that this replica has truncated are removed
//	snapshot  confirmed without being installed if this replica already has its last entry
//
// docs/internals/raft.md gives the invariant of each case.
func (s *Shard) intercept(ctx context.Context, toRaft chan<- raft.RPC) {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	for {
		var call raft.RPC
		select {
		case call = <-s.trans.Consumer():
		case <-ctx.Done():
			return
		}

		campaignAfterVote := false
		switch req := call.Command.(type) {
		case *raft.RequestPreVoteRequest:
			candidateLogEnd := election.LogEnd{Term: req.LastLogTerm, Index: req.LastLogIndex}
			if !s.mayElect(req.ID, candidateLogEnd) || s.shouldWaitForFasterCandidate(string(req.ID), time.Now()) {
				call.Respond(&raft.RequestPreVoteResponse{RPCHeader: header, Term: s.raft.CurrentTerm()}, nil)
				continue
			}

		case *raft.RequestVoteRequest:
			candidateLogEnd := election.LogEnd{Term: req.LastLogTerm, Index: req.LastLogIndex}
			if !s.mayElect(req.ID, candidateLogEnd) {
				call.Respond(&raft.RequestVoteResponse{RPCHeader: header, Term: s.raft.CurrentTerm()}, nil)
				continue
			}

			call.RespChan = s.addClockToVoteResponse(call.RespChan)
			campaignAfterVote = s.shouldCampaignInstead(req)

		case *raft.AppendEntriesRequest:
			if s.abstention.isSet() && reachesLeadersLogEnd(req) {
				call.RespChan = s.endAbstentionOnSuccess(call.RespChan)
			}

			s.updateClockFromEntries(req.Entries)
			s.skipTruncated(req)

		case *raft.InstallSnapshotRequest:
			// Raft would erase the whole log, with the newer entries that this replica has confirmed.
			if s.hasLastEntryOfSnapshot(ctx, toRaft, req) {
				_, err := io.Copy(io.Discard, call.Reader)
				call.Respond(&raft.InstallSnapshotResponse{RPCHeader: header, Term: req.Term, Success: err == nil}, err)
				continue
			}
			if ctx.Err() != nil { // Raft has not responded
				return
			}
		}

		select {
		case toRaft <- call:
		case <-ctx.Done():
			return
		}

		// Raft must see the candidate's term first, so that this election has a higher one.
		if campaignAfterVote {
			s.startElection()
		}
	}
}

// hasLastEntryOfSnapshot reports whether this replica has the entry at which a snapshot ends. It sends the local Raft a
// probe: an empty AppendEntries, which succeeds only if that entry exists. The probe queues behind the requests that
// Raft is still working on, so the answer takes them into account.
func (s *Shard) hasLastEntryOfSnapshot(ctx context.Context, toRaft chan<- raft.RPC, req *raft.InstallSnapshotRequest) bool {
	if req.LastLogIndex == 0 {
		return false
	}

	// Probe twice. Raft may still be installing another snapshot, which truncates the log while the first probe waits.
	// skipTruncated can take that into account only for the second probe.
	for range 2 {
		probe := &raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term, PrevLogEntry: req.LastLogIndex, PrevLogTerm: req.LastLogTerm}
		s.skipTruncated(probe)
		responses := make(chan raft.RPCResponse, 1)
		select {
		case toRaft <- raft.RPC{Command: probe, RespChan: responses}:
		case <-ctx.Done():
			return false
		}

		select {
		case response := <-responses:
			result, ok := response.Response.(*raft.AppendEntriesResponse)
			if !ok {
				return false
			}
			if result.Success || result.LastLog < req.LastLogIndex {
				return result.Success
			}
		case <-ctx.Done():
			return false
		}
	}
	return false
}

// skipTruncated removes the part of a request that lies before the log, in this replica's snapshot. That part is
// committed, so it equals the leader's. Raft would refuse the request, because it cannot compare it. This happens when
// the response to the first entries after a snapshot is lost.
func (s *Shard) skipTruncated(req *raft.AppendEntriesRequest) {
	if req.PrevLogEntry >= s.raft.LastIndex() {
		return
	}
	first, err := s.logs.FirstIndex()
	previousIsInLog := first > 0 && first <= req.PrevLogEntry
	if err != nil || previousIsInLog {
		return
	}

	snapshots, err := s.snaps.List()
	if err != nil || len(snapshots) == 0 {
		return
	}
	lastTruncated := snapshots[0].Index
	if first > 0 {
		lastTruncated = min(lastTruncated, first-1)
	}

	lastSkipped := raftlog.EntryID{Term: req.PrevLogTerm, Index: req.PrevLogEntry}
	rest := req.Entries
	for len(rest) > 0 && rest[0].Index <= lastTruncated {
		lastSkipped = raftlog.EntryID{Term: rest[0].Term, Index: rest[0].Index}
		rest = rest[1:]
	}

	inSnapshot := lastSkipped.Index > 0 && lastSkipped.Index <= lastTruncated
	ofOtherHistory := lastSkipped.Term > snapshots[0].Term
	if !inSnapshot || ofOtherHistory {
		return
	}

	// Clear the previous entry, so that Raft skips the comparison. Commit no further than this request reaches.
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, lastSkipped.Index+uint64(len(rest)))
	req.PrevLogEntry = 0
	req.PrevLogTerm = 0
	req.Entries = rest
}
