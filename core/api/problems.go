package api

import (
	"errors"
	"slices"
	"time"

	"github.com/barrage-im/barrage/core/health"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// knownProblems returns this node's part of the cluster's list of problems.
func (s *Server) knownProblems(notReady error, warnings []*rpc.Problem) *rpc.KnownProblems {
	own := kindOf(notReady).FromErrors(notReady)
	// Report each kind only once. Missing leaders are left out, because the cluster's list detects them by itself.
	seen := map[problem.Kind]bool{kindOf(notReady): true, problem.CoreHasNoLeader: true}
	for _, shard := range s.shards.Served() {
		if err := shard.Problem(); err != nil && !seen[kindOf(err)] {
			seen[kindOf(err)] = true
			own = append(own, kindOf(err).Because("shard %s: %v", survey.ShardName(shard.ID()), err))
		}
	}

	own = append(own, s.backupForks()...)

	now := time.Now()
	return &rpc.KnownProblems{
		Own:            s.cfg.Monitor.Problems(append(own, warnings...)...),
		Reports:        slices.Concat(s.slowPeers(), s.brokenAddresses(), s.activity.problems.Fresh(now)),
		ReportingEdges: s.activity.edges.Reporting(now),
		Experiences:    s.activity.edges.Experiences(now),
	}
}

// slowPeers reports the core nodes that this one finds slow, by their own fault or because of the load.
func (s *Server) slowPeers() (reports []*rpc.ProblemReport) {
	found := map[string]*rpc.Problem{}
	for _, id := range s.node.BusyLeaders() {
		found[id] = problem.CoreOverloaded.Because("it is slow since it leads, as the node before it was, so the leaders stay")
	}
	for id, cause := range s.node.SlowPeers() {
		found[id] = problem.CoreNodeSlow.Because("%s", cause)
	}

	for _, peer := range s.shards.State().GetNodes() {
		if item := found[peer.GetId()]; item != nil && !peer.GetRemoved() {
			reports = append(reports, &rpc.ProblemReport{
				Source:   problem.CoreNodeSource + peer.GetId(),
				Region:   peer.GetRegion(),
				Problems: []*rpc.Problem{item},
			})
		}
	}
	return reports
}

// kindOf classifies the reason why a node or a replica cannot serve.
func kindOf(err error) problem.Kind {
	switch {
	case errors.Is(err, replica.ErrStopped):
		return problem.ReplicaCannotVote
	case errors.Is(err, replica.ErrDiffers):
		return problem.ReplicaDiffers
	case errors.Is(err, replica.ErrNoLeader), errors.Is(err, health.ErrNoLeader), errors.Is(err, health.ErrNoRelay):
		return problem.CoreHasNoLeader
	case errors.Is(err, replica.ErrSlowDisk):
		return problem.DiskSlow
	case errors.Is(err, replica.ErrBehind):
		return problem.ReplicaBehind
	}
	return problem.ProcessDown
}

// currentWarnings returns what needs an operator, although this node may still serve.
func (s *Server) currentWarnings(now time.Time) (all []*rpc.Problem) {
	for _, w := range s.port.Warnings(now) {
		all = append(all, problem.TwoClusters.Because("%s", w))
	}
	all = append(all, problem.OfCertificate("cluster", s.cfg.Credentials.CheckExpiry(now), s.cfg.Credentials.CheckFiles())...)
	if s.shards.Control().NearlyFull() {
		all = append(all, problem.DiskNearlyFull.Because("its disk is nearly full: follow the runbook disk-nearly-full"))
	}
	if s.node.Shortage() != rpc.Shortage_SHORTAGE_NONE {
		all = append(all, problem.MemoryNearlyFull.Because("it has no memory for new rooms: follow the runbook memory-nearly-full"))
	}

	for _, shard := range s.shards.All() {
		if why := shard.Abstains(); why != "" && shard.AppliedIndex() > 0 { // an empty replica is being filled
			all = append(all, problem.ReplicaCannotVote.Because("shard %s: %s", survey.ShardName(shard.ID()), why))
		}
		if shard.Disputed() {
			all = append(all, problem.ReplicaDiffers.Because("shard %s: the replicas differ, and none has a majority: follow the runbook replica-differs", survey.ShardName(shard.ID())))
		}
	}
	return all
}
