// Package reactions adds the reactions that edges have counted to the totals of rooms, each exactly once.
package reactions

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Counter detects repeated commands, and stores totals.
type Counter struct {
	EdgeLimit int

	tx     *txn.Tx
	byEdge map[uint64]progress
}

// progress says how far the reactions of an edge incarnation have been counted. It outlives the lane, because an
// edge that was partitioned for longer than its lease still repeats its pending commands.
type progress struct {
	cumulative uint64 // the number of reactions that the edge has sent to this shard; a repeated command does not raise it
	index      uint64 // of the entry that last raised it
}

// New returns a counter that remembers at most maxEdges edge incarnations.
func New(tx *txn.Tx, maxEdges int) *Counter {
	return &Counter{EdgeLimit: maxEdges, tx: tx, byEdge: make(map[uint64]progress)}
}

// Valid reports whether a command is well-formed. The edge has checked users and kinds.
func Valid(in *rpc.React) bool {
	bad := func(c *rpc.ReactionCount) bool { return c.Count == 0 || c.Kind == "" || len(c.Kind) > protocol.MaxKind }
	return len(in.Counts) > 0 && len(in.Counts) <= rpc.MaxReactionCounts && !slices.ContainsFunc(in.Counts, bad)
}

// Advance stores an edge's cumulative count. It returns false if the command is a duplicate. At the limit, it evicts
// the edge that has been silent for longest.
func (c *Counter) Advance(edge, cumulative uint64) bool {
	if cumulative <= c.byEdge[edge].cumulative {
		return false
	}

	if _, known := c.byEdge[edge]; !known && len(c.byEdge) >= c.EdgeLimit {
		oldest := slices.MinFunc(slices.Collect(maps.Keys(c.byEdge)), func(a, b uint64) int {
			return cmp.Or(cmp.Compare(c.byEdge[a].index, c.byEdge[b].index), cmp.Compare(a, b))
		})
		delete(c.byEdge, oldest)
		c.tx.Batch.Delete(keyspace.EdgeKey(keyspace.Reacted, oldest))
	}

	c.byEdge[edge] = progress{cumulative, c.tx.Index}
	c.tx.Put(keyspace.EdgeKey(keyspace.Reacted, edge), keyspace.Uvarints(cumulative, c.tx.Index))
	return true
}

// Add stores and returns a room's new totals. It does not change the old ones.
func (c *Counter) Add(totals []*rpc.ReactionCount, in *rpc.React, p *rpc.Policy) []*rpc.ReactionCount {
	totals = slices.Clone(totals)
	for _, n := range in.Counts {
		totals = rpc.AddReactions(totals, n.Kind, n.Count)
	}
	totals = trim(totals, p)

	var content []byte
	for _, n := range totals {
		content = binary.AppendUvarint(keyspace.AppendText(content, n.Kind), n.Count)
	}
	c.tx.Put(totalsKey(in.Room), content)
	return totals
}

// Delete deletes a room's totals.
func (c *Counter) Delete(room string) { c.tx.Batch.Delete(totalsKey(room)) }

func totalsKey(room string) []byte { return append([]byte{keyspace.Reactions}, room...) }

// DecodeTotals decodes what Add has stored.
func DecodeTotals(content []byte) (totals []*rpc.ReactionCount, ok bool) {
	f := keyspace.Fields{Rest: content}
	for len(f.Rest) > 0 {
		totals = append(totals, &rpc.ReactionCount{Kind: f.Text(), Count: f.Uvarint()})
	}
	return totals, !f.Bad
}

// trim enforces rpc.MaxReactionCounts. It removes the oldest kinds that the policy does not allow.
func trim(totals []*rpc.ReactionCount, policy *rpc.Policy) []*rpc.ReactionCount {
	for i := 0; len(totals) > rpc.MaxReactionCounts; {
		if slices.Contains(rpc.ReactionKinds(policy), totals[i].Kind) {
			i++
		} else {
			totals = slices.Delete(totals, i, i+1)
		}
	}
	return totals
}

// Load loads what Advance has stored, and reports whether it is valid.
func (c *Counter) Load(k, v []byte) bool {
	if len(k) != 8 {
		return false
	}
	f := keyspace.Fields{Rest: v}
	c.byEdge[binary.BigEndian.Uint64(k)] = progress{f.Uvarint(), f.Uvarint()}
	return !f.Bad
}

// Rebase shifts the log index in what Advance has stored.
func Rebase(_, content []byte, offset uint64) ([]byte, bool) {
	f := keyspace.Fields{Rest: content}
	cumulative := f.Uvarint()
	index := f.Uvarint()
	return keyspace.Uvarints(cumulative, index+offset), true
}
