package room

import (
	"hash/maphash"
	"sort"
)

// keys holds the message keys of a room's recent publishes, in the order of their seqs. Keys are forgotten in that
// order, and found by key. If an expired key was published again, find returns the newer publish.
//
// It is a queue with an open-addressing hash table of eight bytes per slot. Usually, one access to the table shows
// that a key is new.
type keys struct {
	first uint64            // seq of the oldest; the others follow without gaps
	kept  queue[remembered] // at most 1<<slotSeqBits
	slots []uint64          // length is a power of two; at most 3/4 are used; nil while empty
	used  int               // number of used slots, <= kept.len()

	masked queue[uint64] // seqs of the publishes in kept whose stored body is not the one that was sent; ascending
}

type remembered struct {
	hash keyHash
	body uint64
}

// A slot is 0, or it combines slotUsed, slotHashBits of the key's hash and the lowest slotSeqBits of its seq. The
// hash determines where the search begins, so slots can be moved without access to the queue.
const (
	slotSeqBits  = 24
	slotHashBits = 39
	slotUsed     = 1 << 63
	leastSlots   = 8
)

// The queue must not be longer than the number of seqs that a slot can distinguish.
const _ = uint(1<<slotSeqBits - MaxKeys)

// seed makes the hashes different in every process, as in a Go map, so that nobody can choose keys that collide.
// Nothing else depends on it.
var seed = maphash.MakeSeed()

func placeOf(h *keyHash) uint64 {
	return slotUsed | maphash.Bytes(seed, h[:])&(1<<slotHashBits-1)<<slotSeqBits
}

func (k *keys) len() int { return k.kept.len() }

// at returns the remembered publish with a seq.
func (k *keys) at(seq uint64) *remembered { return k.kept.at(int(seq - k.first)) }

// seqOf returns the seq that a slot refers to.
func (k *keys) seqOf(slot uint64) uint64 {
	return k.first + (slot-k.first)&(1<<slotSeqBits-1)
}

// home returns the index at which the search for a hash begins.
func (k *keys) home(place uint64) int { return int(place >> slotSeqBits & uint64(len(k.slots)-1)) }

func (k *keys) after(i int) int { return (i + 1) & (len(k.slots) - 1) }

// search returns the index of the slot with h, or of the empty slot where h would be.
func (k *keys) search(h *keyHash, place uint64) int {
	i := k.home(place)
	for ; k.slots[i] != 0; i = k.after(i) {
		if (k.slots[i]^place)>>slotSeqBits == 0 && k.at(k.seqOf(k.slots[i])).hash == *h {
			break
		}
	}
	return i
}

// find returns the newest publish with a key.
func (k *keys) find(h *keyHash) (seq, body uint64, ok bool) {
	if k.used == 0 {
		return 0, 0, false
	}
	slot := k.slots[k.search(h, placeOf(h))]
	if slot == 0 {
		return 0, 0, false
	}
	seq = k.seqOf(slot)
	return seq, k.at(seq).body, true
}

// isMasked reports whether the stored body of a remembered publish is not the one that was sent.
func (k *keys) isMasked(seq uint64) bool { return k.maskedBefore(seq+1) > k.maskedBefore(seq) }

func (k *keys) maskedBefore(seq uint64) int {
	return sort.Search(k.masked.len(), func(i int) bool { return *k.masked.at(i) >= seq })
}

// add remembers a publish that follows the newest one.
func (k *keys) add(h *keyHash, body uint64) {
	if (k.used+1)*4 > len(k.slots)*3 {
		k.resize(max(2*len(k.slots), leastSlots))
	}
	place := placeOf(h)
	i := k.search(h, place)
	if k.slots[i] == 0 {
		k.used++
	}
	seq := k.first + uint64(k.kept.len())
	k.slots[i] = place | seq&(1<<slotSeqBits-1)
	k.kept.push(remembered{*h, body})
}

// forget removes the n oldest publishes.
func (k *keys) forget(n int) {
	for j := range n {
		k.clear(k.kept.at(j), k.first+uint64(j))
	}
	k.kept.pop(n)
	k.first += uint64(n)
	if gone := k.maskedBefore(k.first); gone > 0 {
		k.masked.pop(gone)
	}
	n = len(k.slots)
	for n > leastSlots && k.used*8 < n {
		n /= 2
	}
	switch {
	case k.used == 0:
		k.slots = nil
	case n < len(k.slots):
		k.resize(n)
	}
}

// clear empties the slot of a publish, unless a newer publish uses it.
func (k *keys) clear(r *remembered, seq uint64) {
	i := k.home(placeOf(&r.hash))
	for ; k.slots[i] != 0 && k.seqOf(k.slots[i]) != seq; i = k.after(i) {
	}
	if k.slots[i] == 0 {
		return
	}
	k.used--
	// Move the following slots up, if a search still finds them there.
	for j := k.after(i); k.slots[j] != 0; j = k.after(j) {
		if home := k.home(k.slots[j]); (j-home)&(len(k.slots)-1) >= (j-i)&(len(k.slots)-1) {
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
