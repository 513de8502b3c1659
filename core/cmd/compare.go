package cmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// comparePause is the wait between two requests for the checksums.
const comparePause = 200 * time.Millisecond

// A checksum is one line of "barrage core compare".
type checksum struct {
	Shard    uint32 `json:"shard"`
	Index    uint64 `json:"index"`
	Node     string `json:"node"`
	Version  string `json:"version"`
	Checksum string `json:"checksum"` // empty: the node has not reported one
}

// compare has all replicas calculate the checksum of their state, and prints them. It fails unless they are all there
// and equal.
func compare(ctx context.Context, c operator.Call, o *operator.Options) error {
	st, err := c.Core.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}
	var sums []checksum
	for _, shard := range rpc.NewestShards(st.GetNodes()) {
		res, err := c.Core.CompareReplicas(ctx, &rpc.BeginChecksumRequest{Shard: shard.GetShard()})
		if err := refused(&rpc.ControlResult{Code: res.GetCode(), Message: res.GetMessage()}, err); err != nil {
			return err
		}
		for _, n := range st.GetState().GetNodes() {
			if !n.GetRemoved() {
				sums = append(sums, checksum{Shard: shard.GetShard(), Index: res.GetIndex(), Node: n.GetId(), Version: n.GetVersion()})
			}
		}
	}
	if len(sums) == 0 {
		return fmt.Errorf("core node %s is not a member of a cluster yet; choose another node with --server", o.Server)
	}
	for waiting := true; waiting && ctx.Err() == nil; {
		done := slices.DeleteFunc(slices.Clone(sums), func(s checksum) bool { return s.Checksum == "" })
		c.Progressf("%d of %d replicas have reported a checksum", len(done), len(sums))
		select {
		case <-ctx.Done():
		case <-time.After(comparePause):
		}
		if st, err := c.Core.ClusterStatus(ctx, &rpc.StatusRequest{}); err == nil { // what is still missing is reported below
			waiting = collect(sums, st)
		}
	}
	return errors.Join(printChecksums(c.Call, sums), outcome(sums))
}

// collect fills in checksums. It returns whether one is missing from a node that answers.
func collect(sums []checksum, st *rpc.ClusterStatusResponse) (waiting bool) {
	for i, want := range sums {
		node := find(st.GetNodes(), want.Node)
		for _, s := range node.GetShards() {
			if s.GetShard() == want.Shard && s.GetChecksumIndex() == want.Index {
				sums[i].Checksum = fmt.Sprintf("%x", s.GetChecksum())
			}
		}
		waiting = waiting || node != nil && sums[i].Checksum == ""
	}
	return waiting
}

func printChecksums(c *cli.Call, sums []checksum) error {
	c.Progressf("")
	if c.JSON {
		return json.NewEncoder(c.Out).Encode(sums)
	}
	w := tabwriter.NewWriter(c.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "SHARD\tNODE\tVERSION\tCHECKSUM")
	for _, s := range sums {
		fmt.Fprintf(w, "%s\t%s\t%s\t%.16s\n", shardName(s.Shard), s.Node, s.Version, orNone(s.Checksum))
	}
	return w.Flush()
}

// outcome returns an error if replicas of the same version differ, or a checksum is missing.
func outcome(sums []checksum) error {
	var differing []string
	for _, a := range sums {
		if !slices.Contains(differing, shardName(a.Shard)) && slices.ContainsFunc(sums, func(b checksum) bool {
			return a.Shard == b.Shard && a.Version == b.Version && a.Checksum != "" && b.Checksum != "" && a.Checksum != b.Checksum
		}) {
			differing = append(differing, shardName(a.Shard))
		}
	}
	if len(differing) > 0 {
		return fmt.Errorf("the replicas of shard %s differ: keep all data directories, and follow the runbook replica-differs", strings.Join(differing, " and "))
	}
	if i := slices.IndexFunc(sums, func(s checksum) bool { return s.Checksum == "" }); i >= 0 {
		return fmt.Errorf("node %s was not compared: it does not respond, is behind, or has so much data that it needs a longer --timeout", sums[i].Node)
	}
	return nil
}
