package survey

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// reconnectTime is how long the other nodes may take to reach a node that has started.
const reconnectTime = 5 * time.Second

// A Link connects two core nodes. A has the lower id.
type Link struct{ A, B *rpc.Node }

// Links are bad links, sorted by their ends.
type Links []Link

// BadLinks returns the links over which a core node gets no response from another one that runs. Every node reports its own
// links, so the result does not depend on which one was asked.
func BadLinks(st *rpc.ClusterStatusResponse) Links {
	var links Links
	for _, relayed := range st.GetRelayed() {
		links = append(links, linkOf(relayed.GetCaller(), relayed.GetStatus().GetNode()))
	}

	nodes := WithRelayed(st).GetNodes()
	for _, caller := range nodes {
		for _, silent := range caller.GetSilentPeers() {
			if peer := member(st.GetState(), silent.GetId()); peer != nil && hasBeenRunning(silent, Node(nodes, silent.GetId())) {
				links = append(links, linkOf(caller.GetNode(), peer))
			}
		}
	}

	slices.SortFunc(links, compareLinks)
	return slices.CompactFunc(links, func(a, b Link) bool { return compareLinks(a, b) == 0 })
}

// hasBeenRunning reports whether a peer was running while it was silent. status is its own, or nil.
func hasBeenRunning(silent *rpc.SilentPeer, status *rpc.NodeStatus) bool {
	if status == nil {
		return silent.GetAnswersProbes()
	}

	uptime := time.Duration(status.GetUptimeMs()) * time.Millisecond
	return uptime > reconnectTime || uptime == 0 // 0.5.0 reports none
}

// member returns the record of a node, or nil if it is not a member.
func member(state *rpc.ControlState, id string) *rpc.Node {
	for _, node := range state.GetNodes() {
		if node.GetId() == id && !node.GetRemoved() {
			return node
		}
	}
	return nil
}

func linkOf(a, b *rpc.Node) Link {
	if a.GetId() > b.GetId() {
		return Link{A: b, B: a}
	}
	return Link{A: a, B: b}
}

func compareLinks(x, y Link) int {
	return cmp.Or(cmp.Compare(x.A.GetId(), y.A.GetId()), cmp.Compare(x.B.GetId(), y.B.GetId()))
}

// EndAt reports whether a node is an end of one of the links.
func (l Links) EndAt(id string) bool {
	return slices.ContainsFunc(l, func(link Link) bool { return link.A.GetId() == id || link.B.GetId() == id })
}

// Between reports whether one of the links connects two nodes.
func (l Links) Between(a, b string) bool { return l.Among([]string{a, b}) }

// Among reports whether one of the links has both its ends among these nodes.
func (l Links) Among(ids []string) bool {
	return slices.ContainsFunc(l, func(link Link) bool {
		return slices.Contains(ids, link.A.GetId()) && slices.Contains(ids, link.B.GetId())
	})
}

// HideQuorum reports whether a shard may have a quorum, if the voters are counted that run behind the links. nodes are the
// nodes that have responded.
func (l Links) HideQuorum(shard *rpc.ShardStatus, nodes []*rpc.NodeStatus) bool {
	running := len(ableVoters(shard, nodes))
	for _, id := range shard.GetVoters() {
		if Node(nodes, id) == nil && l.EndAt(id) {
			running++
		}
	}
	return running > len(shard.GetVoters())/2
}

// Describe returns one sentence for each pair of regions, because the nodes of a region share their links to the others.
func (l Links) Describe() (texts []string) {
	var firsts Links
	counts := map[[2]string]int{}
	for _, link := range l {
		if counts[link.regions()] == 0 {
			firsts = append(firsts, link)
		}
		counts[link.regions()]++
	}

	for _, link := range firsts {
		text := fmt.Sprintf("the link between the core nodes %s (%s) and %s (%s) is slow or cut: both run, but calls get no response in time",
			link.A.GetId(), link.A.GetRegion(), link.B.GetId(), link.B.GetRegion())
		if others := counts[link.regions()] - 1; others > 0 {
			text += "; the same holds for " + human.Count(others, "more link", "more links") + " on that route"
		}
		texts = append(texts, text)
	}
	return texts
}

// regions returns the regions of both ends, sorted.
func (l Link) regions() [2]string {
	return [2]string{min(l.A.GetRegion(), l.B.GetRegion()), max(l.A.GetRegion(), l.B.GetRegion())}
}
