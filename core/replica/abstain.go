package replica

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/election"
)

// A replica whose log may have lost confirmed entries abstains: its vote could elect a leader that lacks them
// (Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018). That ends when a leader has
// refilled the log.
//
// After a loss of power, a quorum may abstain. So a replica that has heard where the logs of all other voters end votes
// for the most complete one: see election.Group.MayElect. Voters without a leader say that in every request for a pre-vote.

const abstainFile = "no-vote"

var errAbstains = errors.New("this node does not stand for election, because its log may have lost entries")

type abstention struct {
	flagFile
	upTo atomic.Uint64 // an earlier incarnation of this replica may have had the entries up to this index

	endsMu  sync.Mutex                 // guards the field below
	logEnds map[string]election.LogEnd // where each member's log ended when it last asked for a vote, by ID
}

// Abstains returns the reason why this replica gives no vote, or "".
func (s *Shard) Abstains() string {
	if why := s.abstention.why.Load(); why != nil {
		return "it gives no vote until a leader has refilled its log, or all voters are up: " + *why
	}
	return ""
}

// abstain durably stops this replica from voting. It is called before Raft starts.
func (s *Shard) abstain(why string) error {
	s.log.Warn("the log may have lost entries; giving no vote until a leader has refilled it, or all voters are up", "shard", s.id, "reason", why)
	return s.abstention.set(why)
}

// abstainIfEmpty makes a replica without data abstain, because Raft would let it vote for any candidate. It may have
// had entries before it was deleted, or before its data directory was replaced by an older copy. A replica that is
// really new loses nothing by this, because it begins as a learner.
func (s *Shard) abstainIfEmpty() error {
	last, err := s.logs.LastIndex()
	if err != nil || last > 0 || s.snaps.index() > 0 || plantedForgottenVotes {
		return err
	}
	return s.abstention.set("it has no data yet")
}

// covers reports whether an earlier incarnation of this replica may have applied an entry. If that is a split, it may also
// have acknowledged entries of the child, which are lost.
func (a *abstention) covers(index uint64) bool { return a.isSet() || index <= a.upTo.Load() }

// endAbstention is called when the log has all committed entries.
func (s *Shard) endAbstention() {
	if s.abstention.isSet() {
		s.abstention.upTo.Store(s.raft.LastIndex())
	}

	cleared, err := s.abstention.clear()
	if err != nil {
		s.node.fatal(err)
	} else if cleared {
		s.log.Info("the log is complete; voting again", "shard", s.id)
	}
}

// mayElect reports whether this replica may help to elect a candidate, which may be itself.
func (s *Shard) mayElect(candidate []byte, end election.LogEnd) bool {
	a := &s.abstention
	if !a.isSet() {
		return true
	}

	a.endsMu.Lock()
	defer a.endsMu.Unlock()

	// Only members are recorded, which bounds the map.
	group := s.group(s.Term())
	if slices.ContainsFunc(group.Members, hasID(string(candidate))) {
		a.logEnds[string(candidate)] = end
	}

	return group.MayElect(end, a.logEnds)
}

// reachesLeadersLogEnd reports whether a request goes up to the end of the leader's log. Raft puts up to appendEntries
// entries into a request, so one with fewer has reached the end. That is not true of the requests that this package has
// shortened or that notifyCommit has sent. They are recognised by their empty Leader field.
func reachesLeadersLogEnd(req *raft.AppendEntriesRequest) bool {
	return len(req.Leader) > 0 && req.PrevLogEntry > 0 && len(req.Entries) < appendEntries //nolint:staticcheck // Raft still sets Leader
}

// endAbstentionOnSuccess returns a channel for Raft's response to a request that reaches the end of the leader's log.
// It forwards the response, and first ends the abstention if Raft has accepted the request.
func (s *Shard) endAbstentionOnSuccess(to chan<- raft.RPCResponse) chan<- raft.RPCResponse {
	responses := make(chan raft.RPCResponse, 1)
	s.run(func(ctx context.Context) {
		select {
		case response := <-responses:
			if resp, ok := response.Response.(*raft.AppendEntriesResponse); ok && resp.Success {
				s.endAbstention()
			}
			to <- response // it has space for one response
		case <-ctx.Done():
		}
	})
	return responses
}

// RequestPreVote is sent even by a replica that abstains, because it tells the others where its log ends.
func (t shardTransport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	err := t.Transport.RequestPreVote(id, target, args, resp)
	resp.Granted = resp.Granted && t.shard.mayElect(args.ID, election.LogEnd{Term: args.LastLogTerm, Index: args.LastLogIndex})
	return err
}

func (t shardTransport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if !t.shard.mayElect(args.ID, election.LogEnd{Term: args.LastLogTerm, Index: args.LastLogIndex}) {
		return errAbstains
	}
	if err := t.Transport.RequestVote(id, target, args, resp); err != nil {
		return err
	}

	// The response's Peers field carries the voter's clock reading: see clock_election.go.
	t.shard.readings.add(args.Term, id, resp.Peers, t.shard.clock.clock.Count())
	return nil
}
