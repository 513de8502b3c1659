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

	"github.com/barrage-im/barrage/core/plan"
	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// A StatusSection adds a table to "barrage core status", from a part that core cannot import. Tabs separate its columns.
type StatusSection func(io.Writer, *rpc.ClusterStatusResponse)

func showStatus(ctx context.Context, c operator.Call, o *operator.Options, sections []StatusSection) error {
	st, err := c.Core.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}

	if c.JSON {
		webhooks := st.GetState().GetWebhooks().GetWebhooks()
		for i, w := range webhooks {
			webhooks[i] = w.WithoutSecrets()
		}
		return writeJSON(c.Out, st)
	}
	if st.GetState().GetCluster() == "" {
		return fmt.Errorf("core node %s is not a member of a cluster yet; its log has the reason", o.Server)
	}

	badLinks := survey.BadLinks(st).Describe()
	st = survey.WithRelayed(st)

	w := tabwriter.NewWriter(c.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "cluster\t%s\n", st.GetState().GetCluster())
	fmt.Fprintf(w, "edges\t%d\n", len(st.GetState().GetEdges()))
	fmt.Fprintf(w, "level\t%s\n", survey.Level(st))
	for _, text := range badLinks {
		fmt.Fprintf(w, "problem\t%s\n", text)
	}

	fmt.Fprintln(w, "\nNODE\tREGION\tADDRESS\tVOTES\tLEADS\tEDGES\tDISK FREE\tVERSION\tPROBLEM")
	for _, n := range st.GetState().GetNodes() {
		if n.GetRemoved() {
			continue
		}
		row := nodeRow(n, survey.Node(st.GetNodes(), n.GetId()), votes(st, n))
		fmt.Fprintln(w, strings.Join(row, "\t"))
	}

	printShards(w, st)
	printReplicas(w, st.GetNodes())

	// A shard has no state if none of the responding nodes has its data. Add a row that says so.
	for _, s := range rpc.AllShards(st.GetState(), st.GetNodes()) {
		if s.GetState() == "" && s.GetProblem() != "" {
			fmt.Fprintf(w, "%s\t%s\n", survey.ShardName(s.GetShard()), s.GetProblem())
		}
	}

	for _, section := range sections {
		section(w, st)
	}
	return w.Flush()
}

// printShards lists the members and the size of each shard.
func printShards(w io.Writer, st *rpc.ClusterStatusResponse) {
	fmt.Fprintln(w, "\nSHARD\tLEADER\tTERM\tVOTERS\tLEARNERS\tROOMS\tSURVIVES")
	for _, s := range rpc.AllShards(st.GetState(), st.GetNodes()) {
		term := fmt.Sprint(s.GetTerm())
		rooms := fmt.Sprint(s.GetRooms())
		if s.GetState() == "" { // no responding node has its data, which must not look like an empty shard
			term = "-"
			rooms = "unknown"
		}

		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", survey.ShardName(s.GetShard()), orNone(s.GetLeader()), term,
			orNone(strings.Join(s.GetVoters(), " ")), orNone(strings.Join(s.GetNonvoters(), " ")), rooms,
			orNone(rpc.VotersSurvive(st.GetState(), s.GetVoters())))
	}
}

// printReplicas lists how far each replica is. Without a leader, the end of each log shows which data directory has
// the most data. A node's row has only the first problem of its replicas, so each replica shows its own.
func printReplicas(w io.Writer, nodes []*rpc.NodeStatus) {
	leaderless := slices.ContainsFunc(nodes, func(n *rpc.NodeStatus) bool {
		return slices.ContainsFunc(n.GetShards(), func(s *rpc.ShardStatus) bool { return s.GetLeader() == "" })
	})
	row := func(replica, state, term, end, behind, lag, problem string) {
		if leaderless {
			term += "\t" + end
		}
		fmt.Fprintln(w, strings.Join([]string{replica, state, term, behind, lag, problem}, "\t"))
	}

	row("\nREPLICA", "STATE", "TERM", "LOG END", "BEHIND", "LAG", "PROBLEM")
	for _, newest := range rpc.NewestShards(nodes) {
		for _, n := range nodes {
			for _, s := range n.GetShards() {
				if s.GetShard() != newest.GetShard() {
					continue
				}
				lag := "unknown"
				if s.GetLeader() != "" {
					lag = human.Duration((time.Duration(s.GetLagMs()) * time.Millisecond).Round(time.Second / 10))
				}
				row(survey.ShardName(s.GetShard())+"/"+n.GetNode().GetId(), s.GetState(), fmt.Sprint(s.GetTerm()), fmt.Sprint(s.GetLastIndex()),
					entriesBehind(s, newest), lag, orNone(s.GetProblem()))
			}
		}
	}
}

// entriesBehind says how many entries a replica lacks. Nodes respond at different moments, so it may seem to be ahead.
func entriesBehind(s, newest *rpc.ShardStatus) string {
	switch {
	case newest.GetState() != "leader":
		return "unknown"
	case s.GetAppliedIndex() >= newest.GetAppliedIndex():
		return "0"
	case s.GetAppliedIndex() == 0: // a log does not begin at index 1
		return "all"
	}
	return fmt.Sprint(newest.GetAppliedIndex() - s.GetAppliedIndex())
}

// votes says whether a node votes. "later" is a voter that is still catching up in one of its shards, and "spare" is one
// that no shard needs.
func votes(st *rpc.ClusterStatusResponse, n *rpc.Node) string {
	i := slices.IndexFunc(st.GetNodes(), func(s *rpc.NodeStatus) bool { return s.GetNode().GetId() == n.GetId() })
	var hasVote, awaitsVote bool
	for _, s := range rpc.AllShards(st.GetState(), st.GetNodes()) {
		// If the node has responded (i >= 0), its own replica must confirm that it votes.
		voter := slices.Contains(s.GetVoters(), n.GetId()) && (i < 0 || survey.HasVote(st.GetNodes()[i], s.GetShard()))
		if voter {
			hasVote = true
		} else if slices.Contains(plan.PlannedVoters(st.GetState(), s), n.GetId()) {
			awaitsVote = true
		}
	}

	switch {
	case awaitsVote:
		return "later"
	case hasVote:
		return "yes"
	case n.GetVoter():
		return "spare"
	}
	return "no"
}

func nodeRow(n *rpc.Node, st *rpc.NodeStatus, votes string) []string {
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
	return append(row, fmt.Sprint(leads), fmt.Sprint(st.GetEdges()), free, n.GetVersion(), orNone(survey.Problems(st)))
}

func orNone(s string) string { return cmp.Or(s, "-") }
