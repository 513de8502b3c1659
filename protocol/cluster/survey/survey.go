// Package survey evaluates what the core nodes report: their problems, the level, and whether
// replicas agree. The commands and the admin API share it, so they say the same.
package survey

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxClockOff is how far a node's clock may differ from the others' before it is reported. Time
// servers keep clocks within a few milliseconds.
const maxClockOff = time.Second

// slowWrite is the time of a write to the log from which it is reported. A node calls its disk slow
// after three such writes.
const slowWrite = 400 * time.Millisecond

// Problems returns the problems of a node. A wrong clock is included, although it does not stop anything yet.
func Problems(st *rpc.NodeStatus) string {
	all := slices.Concat([]string{st.GetProblem(), SlowWrite(st)}, st.GetWarnings(), []string{WrongClock(st)})
	return strings.Join(slices.DeleteFunc(all, func(text string) bool { return text == "" }), "; ")
}

// SlowWrite describes a node's latest write to the log, or returns "" if it was fast enough.
func SlowWrite(st *rpc.NodeStatus) string {
	if took := time.Duration(st.GetWriteMs()) * time.Millisecond; took >= slowWrite {
		return "its latest write to the log took " + human.Duration(took)
	}
	return ""
}

// WrongClock describes how a node's clock differs from the others', or returns "" if it is close enough.
func WrongClock(st *rpc.NodeStatus) string {
	off := time.Duration(st.GetClockAheadMs()) * time.Millisecond
	if off.Abs() <= maxClockOff {
		return ""
	}
	word := "ahead"
	if off < 0 {
		word = "behind"
	}
	return fmt.Sprintf("its clock is %s %s", human.Duration(off.Abs().Round(time.Second/10)), word)
}

// Node returns the response of a node, or nil if it has not responded.
func Node(nodes []*rpc.NodeStatus, id string) *rpc.NodeStatus {
	for _, n := range nodes {
		if n.GetNode().GetId() == id {
			return n
		}
	}
	return nil
}

// ShardName names a shard for people.
func ShardName(shard uint32) string {
	if shard == 0 {
		return "control"
	}
	return fmt.Sprint(shard)
}

// FitForDrill returns an error if a node is down, or a voter does not work. Control's own check of the quorum counts
// every member as up.
func FitForDrill(st *rpc.ClusterStatusResponse) error {
	if missing := st.GetUnreachable(); len(missing) > 0 {
		return fmt.Errorf("%s cannot be reached: fix that before you start a drill", strings.Join(missing, ", "))
	}

	for _, shard := range rpc.AllShards(st.GetState(), st.GetNodes()) {
		working := WorkingVoters(shard, st.GetNodes())
		for _, id := range shard.GetVoters() {
			if Node(st.GetNodes(), id).GetCertificateExpired() {
				return fmt.Errorf("the certificate of %s has expired: renew it before you start a drill", id)
			}
			if !slices.Contains(working, id) {
				return fmt.Errorf("%s does not follow the leader of shard %s: fix that before you start a drill", id, ShardName(shard.GetShard()))
			}
		}
	}
	return nil
}
