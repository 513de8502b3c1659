package msglog

import (
	"encoding/binary"
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

func hashOf(n int) *KeyHash {
	h := new(Set).HashKey([]byte("user"), fmt.Append(nil, n))
	return &h
}

// The table must return the same result for every key as a list of all publishes.
func TestKeysMatchAList(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		k := &keys{first: rapid.Uint64Range(1, 1<<53-1<<20).Draw(t, "first")}
		var model []int // key of each publish, the oldest first
		different := rapid.IntRange(1, 300).Draw(t, "different")
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				for range rapid.IntRange(1, 100).Draw(t, "n") {
					n := rapid.IntRange(0, different-1).Draw(t, "key")
					k.add(hashOf(n), k.first+uint64(len(model)))
					model = append(model, n)
				}
			},
			"forget": func(t *rapid.T) {
				n := rapid.IntRange(0, len(model)).Draw(t, "n")
				k.evict(n)
				model = model[n:]
			},
			"": func(t *rapid.T) { checkKeys(t, k, model, different) },
		})
	})
}

func checkKeys(t *rapid.T, k *keys, model []int, different int) {
	newest := map[int]uint64{}
	for i, n := range model {
		newest[n] = k.first + uint64(i)
	}
	for n := range different {
		want, known := newest[n]
		seq, body, ok := k.find(hashOf(n))
		if ok != known || ok && (seq != want || body != want) {
			t.Fatalf("key %d: seq %d, body %d, %v; want %d, %v", n, seq, body, ok, want, known)
		}
	}
	if k.len() != len(model) || k.used != len(newest) {
		t.Fatalf("%d keys in %d slots; want %d in %d", k.len(), k.used, len(model), len(newest))
	}
	if k.used*4 > len(k.slots)*3 || len(k.slots) > minSlots && k.used*8 < len(k.slots)/2 {
		t.Fatalf("%d of %d slots are used", k.used, len(k.slots))
	}
}

// Keys whose searches all begin at the last slot of the table must be distinguished, and must still be found after
// some of them were evicted.
func TestCollidingKeys(t *testing.T) {
	k := &keys{first: 1}
	var together []*KeyHash
	for n := 0; len(together) < 5; n++ {
		h := hashOf(n)
		if slotHash(h)>>slotSeqBits&(minSlots-1) == minSlots-1 {
			together = append(together, h)
		}
	}
	for i, h := range together {
		k.add(h, uint64(i))
	}
	if len(k.slots) != minSlots {
		t.Fatalf("%d slots", len(k.slots))
	}
	for retracted := range together {
		for i, h := range together {
			if _, body, ok := k.find(h); ok != (i >= retracted) || ok && body != uint64(i) {
				t.Errorf("after %d keys were evicted, key %d: %d, %v", retracted, i, body, ok)
			}
		}
		k.evict(1)
	}
}

func BenchmarkKeys(b *testing.B) {
	for _, stored := range []int{1000, 1 << 19} {
		b.Run(fmt.Sprintf("stored=%d", stored), func(b *testing.B) {
			k := &keys{first: 1}
			h := *hashOf(0)
			next := func() *KeyHash {
				v := binary.LittleEndian.Uint64(h[:])
				binary.LittleEndian.PutUint64(h[:], v*6364136223846793005+1442695040888963407)
				return &h
			}
			for range stored {
				k.add(next(), 0)
			}
			b.ResetTimer()
			for range b.N {
				if _, _, ok := k.find(next()); !ok {
					k.add(&h, 0)
				}
				k.evict(1)
			}
		})
	}
}
