package cmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/core/api"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxClockOff is how far a node's clock may differ from the others' before barrage core status reports it. Time
// servers keep clocks within a few milliseconds.
const maxClockOff = time.Second

// slowWrite is the time of a write to the log from which barrage core status reports it. A node calls its disk slow
// after three such writes.
const slowWrite = 400 * time.Millisecond

func (c *client) status(ctx context.Context, _ []string) error {
	st, err := c.rpc.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}
	if c.Output == "json" {
		return c.json(st)
	}
	if st.GetState().GetCluster() == "" {
		return fmt.Errorf("core node %s is not a member of a cluster yet; its log has the reason", c.Server)
	}
	w := tabwriter.NewWriter(c.stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "cluster\t%s\n", st.GetState().GetCluster())
	fmt.Fprintf(w, "edges\t%d\n", len(st.GetState().GetEdges()))
	fmt.Fprintf(w, "level\t%s\n", describeLevel(st))
	fmt.Fprintln(w, "\nNODE\tREGION\tADDRESS\tVOTES\tLEADS\tEDGES\tDISK FREE\tVERSION\tPROBLEM")
	for _, n := range st.GetState().GetNodes() {
		if n.GetRemoved() {
			continue
		}
		row := nodeRow(n, find(st.GetNodes(), n.GetId()), rpc.NewestShards(st.GetNodes()))
		fmt.Fprintln(w, strings.Join(row, "\t"))
	}
	fmt.Fprintln(w, "\nSHARD\tLEADER\tTERM\tCOMMITTED\tVOTERS\tLEARNERS\tROOMS")
	for _, s := range rpc.NewestShards(st.GetNodes()) {
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%s\t%s\t%d\n", shardName(s.GetShard()), orNone(s.GetLeader()), s.GetTerm(), s.GetCommitIndex(),
			orNone(strings.Join(s.GetVoters(), " ")), orNone(strings.Join(s.GetNonvoters(), " ")), s.GetRooms())
	}
	printReplicas(w, st.GetNodes())
	return w.Flush()
}

// printReplicas lists how far each replica is. Without a leader, that shows which data directory has most.
// A node's row has only the first problem of its replicas, so each replica shows its own.
func printReplicas(w io.Writer, nodes []*rpc.NodeStatus) {
	fmt.Fprintln(w, "\nREPLICA\tSTATE\tTERM\tLOG END\tAPPLIED\tLAG\tPROBLEM")
	for _, newest := range rpc.NewestShards(nodes) {
		for _, n := range nodes {
			for _, s := range n.GetShards() {
				if s.GetShard() != newest.GetShard() {
					continue
				}
				lag := "unknown"
				if s.GetLeader() != "" {
					lag = (time.Duration(s.GetLagMs()) * time.Millisecond).Round(time.Second / 10).String()
				}
				fmt.Fprintf(w, "%s/%s\t%s\t%d\t%d\t%d\t%s\t%s\n", shardName(s.GetShard()), n.GetNode().GetId(), s.GetState(), s.GetTerm(),
					s.GetLastIndex(), s.GetAppliedIndex(), lag, orNone(s.GetProblem()))
			}
		}
	}
}

func shardName(shard uint32) string {
	if shard == api.ControlShard {
		return "control"
	}
	return fmt.Sprint(shard)
}

func nodeRow(n *rpc.Node, st *rpc.NodeStatus, shards []*rpc.ShardStatus) []string {
	votes := "yes"
	if !n.GetVoter() {
		votes = "no"
	} else if slices.ContainsFunc(shards, func(s *rpc.ShardStatus) bool { return !slices.Contains(s.GetVoters(), n.GetId()) }) {
		votes = "later" // when it has caught up
	}
	row := []string{n.GetId(), n.GetRegion(), n.GetAddress(), votes}
	if st == nil {
		return append(row, "-", "-", "-", n.GetVersion(), "not reachable")
	}
	leads := 0
	for _, s := range st.GetShards() {
		if s.GetState() == "leader" {
			leads++
		}
	}
	free := "-"
	if st.GetDiskTotalBytes() > 0 {
		free = fmt.Sprintf("%d%%", 100*st.GetDiskFreeBytes()/st.GetDiskTotalBytes())
	}
	return append(row, fmt.Sprint(leads), fmt.Sprint(st.GetEdges()), free, n.GetVersion(), orNone(problemOf(st)))
}

// problemOf returns the problems of a node. A wrong clock is included, although it does not stop anything yet.
func problemOf(st *rpc.NodeStatus) string {
	var all []string
	if p := st.GetProblem(); p != "" {
		all = append(all, p)
	}
	if took := time.Duration(st.GetWriteMs()) * time.Millisecond; took >= slowWrite {
		all = append(all, fmt.Sprintf("its latest write to the log took %v", took))
	}
	all = append(all, st.GetWarnings()...)
	if off := time.Duration(st.GetClockAheadMs()) * time.Millisecond; off.Abs() > maxClockOff {
		word := "ahead"
		if off < 0 {
			word = "behind"
		}
		all = append(all, fmt.Sprintf("its clock is %v %s", off.Abs().Round(time.Second/10), word))
	}
	return strings.Join(all, "; ")
}

func find(nodes []*rpc.NodeStatus, id string) *rpc.NodeStatus {
	for _, n := range nodes {
		if n.GetNode().GetId() == id {
			return n
		}
	}
	return nil
}

func orNone(s string) string { return cmp.Or(s, "-") }
