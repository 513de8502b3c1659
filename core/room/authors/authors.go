// Package authors remembers which users have written in a room as its owner or as a service. Those ranks come from
// tokens, which the edge of a moderator may never have seen.
package authors

import (
	"encoding/binary"
	"slices"

	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Max bounds the authors that a room remembers, because every publish searches them. Later ones count as members.
const Max = 32

// Ranks has the ranks with which authors have last written in one room. The zero value is empty.
type Ranks []author

type author struct {
	user string
	rank rpc.Rank
}

// Of returns the rank of a user.
func (r Ranks) Of(user string) rpc.Rank {
	if i := index(r, user); i >= 0 {
		return r[i].rank
	}
	return rpc.Rank_MEMBER
}

func index[T string | []byte](r Ranks, user T) int {
	return slices.IndexFunc(r, func(a author) bool { return a.user == string(user) })
}

// Observe notes the rank of a message that was appended.
func (r *Ranks) Observe(tx *txn.Tx, p *rpc.PublishView) {
	rank := rpc.Rank(p.Rank)
	switch {
	case tx.Level < rpc.LevelModeration:
		return
	case p.UserIsService:
		rank = rpc.Rank_BACK_END
	case p.Service: // relayed or approved, so the rank is not that of the author's token
		return
	}

	// Only ranks from owner upward are stored. An author whose rank has fallen below that is removed.
	i := index(*r, p.User)
	switch {
	case i < 0 && rank >= rpc.Rank_OWNER && len(*r) < Max:
		*r = append(*r, author{string(p.User), rank})
	case i < 0 || (*r)[i].rank == rank: // the author is not to be added, or nothing has changed
		return
	case rank >= rpc.Rank_OWNER:
		(*r)[i].rank = rank
	default:
		*r = slices.Delete(*r, i, i+1)
	}
	r.store(tx, string(p.Room))
}

// Clear forgets the authors of a room that is dropped.
func (r *Ranks) Clear(tx *txn.Tx, room string) {
	if len(*r) > 0 {
		*r = nil
		r.store(tx, room)
	}
}

func (r Ranks) store(tx *txn.Tx, room string) {
	key := append([]byte{keyspace.Authors}, room...)
	if len(r) == 0 {
		tx.Batch.Delete(key)
		return
	}

	var content []byte
	for _, a := range r {
		content = binary.AppendUvarint(keyspace.AppendText(content, a.user), uint64(a.rank))
	}
	tx.Put(key, content)
}

// Decode decodes the stored ranks of a room.
func Decode(content []byte) (r Ranks, ok bool) {
	f := keyspace.Fields{Rest: content}
	for len(f.Rest) > 0 && !f.Bad {
		r = append(r, author{f.Text(), rpc.Rank(f.Uvarint())})
	}
	return r, !f.Bad
}
