package msglog

import (
	"hash/maphash"
	"sort"

	"github.com/barrage-im/barrage/core/room/container"
)

// keys contains the message keys of a room's recent publishes, in the order of their seqs. Keys are evicted in that
// order, and found by key. If an expired key was published again, find returns the newer publish.
//
// It is a queue with an open-addressing hash table of eight bytes per slot. Usually, one access to the table shows
// that a key is new.
type keys struct {
	first uint64                      // seq of the oldest; the others follow without gaps
	kept  container.Queue[remembered] // at most 1<<slotSeqBits
	slots []uint64                    // length is a power of two; at most 3/4 are used; nil while empty
	used  int                         // number of used slots, <= kept.len()

	masked container.Queue[uint64] // seqs of the publishes in kept whose stored body is not the one that was sent; ascending
}

type remembered struct {
	hash KeyHash
	body uint64
}

// A slot is 0, or it combines slotUsed, slotHashBits of the key's hash and the lowest slotSeqBits of its seq. The
// hash determines where the search begins, so slots can be moved without access to the queue.
const (
	slotSeqBits  = 24
	slotHashBits = 39
	slotUsed     = 1 << 63
	minSlots     = 8
)

// This fails to compile if MaxKeys exceeds the number of seqs that a slot can distinguish.
const _ = uint(1<<slotSeqBits - MaxKeys)

// seed makes the hashes different in every process, as in a Go map, so that nobody can choose keys that collide.
// Nothing else depends on it.
var seed = maphash.MakeSeed()

// slotHash returns the slot for a key, without the bits of the seq.
func slotHash(h *KeyHash) uint64 {
	return slotUsed | maphash.Bytes(seed, h[:])&(1<<slotHashBits-1)<<slotSeqBits
}

func (k *keys) len() int { return k.kept.Len() }

// at returns the remembered publish with a seq.
func (k *keys) at(seq uint64) *remembered { return k.kept.At(int(seq - k.first)) }

// seqOf returns the seq that a slot refers to. A slot has only the low bits of the seq. That is enough to compute its
// distance from k.first, because the queue never has more than 1<<slotSeqBits keys.
func (k *keys) seqOf(slot uint64) uint64 {
	return k.first + (slot-k.first)&(1<<slotSeqBits-1)
}

// home returns the index at which the search for a hash begins.
func (k *keys) home(hash uint64) int { return int(hash >> slotSeqBits & uint64(len(k.slots)-1)) }

func (k *keys) after(i int) int { return (i + 1) & (len(k.slots) - 1) }

// search returns the index of the slot with h, or of the empty slot where h would be.
func (k *keys) search(h *KeyHash, hash uint64) int {
	i := k.home(hash)
	for ; k.slots[i] != 0; i = k.after(i) {
		sameHashBits := (k.slots[i]^hash)>>slotSeqBits == 0
		if sameHashBits && k.at(k.seqOf(k.slots[i])).hash == *h {
			break
		}
	}
	return i
}

// find returns the newest publish with a key.
func (k *keys) find(h *KeyHash) (seq, body uint64, ok bool) {
	if k.used == 0 {
		return 0, 0, false
	}
	slot := k.slots[k.search(h, slotHash(h))]
	if slot == 0 {
		return 0, 0, false
	}
	seq = k.seqOf(slot)
	return seq, k.at(seq).body, true
}

// isMasked reports whether the stored body of a remembered publish is not the one that was sent.
func (k *keys) isMasked(seq uint64) bool { return k.maskedBefore(seq+1) > k.maskedBefore(seq) }

// maskedBefore returns the number of masked publishes with a lower seq.
func (k *keys) maskedBefore(seq uint64) int {
	return sort.Search(k.masked.Len(), func(i int) bool { return *k.masked.At(i) >= seq })
}

// add remembers a publish that follows the newest one.
func (k *keys) add(h *KeyHash, body uint64) {
	if (k.used+1)*4 > len(k.slots)*3 {
		k.resize(max(2*len(k.slots), minSlots))
	}

	hash := slotHash(h)
	i := k.search(h, hash)
	if k.slots[i] == 0 {
		k.used++
	}

	seq := k.first + uint64(k.kept.Len())
	k.slots[i] = hash | seq&(1<<slotSeqBits-1)
	k.kept.Push(remembered{*h, body})
}

// evict removes the n oldest publishes.
func (k *keys) evict(n int) {
	for j := range n {
		k.clear(k.kept.At(j), k.first+uint64(j))
	}
	k.kept.Pop(n)
	k.first += uint64(n)
	if evicted := k.maskedBefore(k.first); evicted > 0 {
		k.masked.Pop(evicted)
	}

	// Shrink the table until at least an eighth of it is used.
	slotCount := len(k.slots)
	for slotCount > minSlots && k.used*8 < slotCount {
		slotCount /= 2
	}
	switch {
	case k.used == 0:
		k.slots = nil
	case slotCount < len(k.slots):
		k.resize(slotCount)
	}
}

// clear empties the slot of a publish, unless a newer publish uses it.
func (k *keys) clear(key *remembered, seq uint64) {
	i := k.home(slotHash(&key.hash))
	for k.slots[i] != 0 && k.seqOf(k.slots[i]) != seq {
		i = k.after(i)
	}
	if k.slots[i] == 0 {
		return
	}
	k.used--

	// A search ends at an empty slot. So move each following slot into the gap at i, unless its search begins after
	// the gap. Distances wrap around the end of the table.
	mask := len(k.slots) - 1
	for j := k.after(i); k.slots[j] != 0; j = k.after(j) {
		fromHome := (j - k.home(k.slots[j])) & mask
		fromGap := (j - i) & mask
		if fromHome >= fromGap {
			k.slots[i] = k.slots[j]
			i = j
		}
	}
	k.slots[i] = 0
}

func (k *keys) resize(n int) {
	old := k.slots
	k.slots = make([]uint64, n)
	for _, slot := range old {
		if slot == 0 {
			continue
		}
		i := k.home(slot)
		for k.slots[i] != 0 {
			i = k.after(i)
		}
		k.slots[i] = slot
	}
}
