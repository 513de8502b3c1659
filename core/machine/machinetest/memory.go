package machinetest

import (
	"bytes"
	"slices"

	"github.com/barrage-im/barrage/core/machine"
)

// Memory is a key space in memory, for tests and simulations. It is a Batch whose writes take effect at once, and the
// Reader of the result. The zero value is empty. Reads may overlap; a write must not overlap with anything.
type Memory struct {
	kvs []*kv // sorted by key, without duplicates; pointers, so that an insertion moves few bytes
}

type kv struct{ key, value []byte }

func (m *Memory) find(key []byte) (int, bool) {
	return slices.BinarySearchFunc(m.kvs, key, func(p *kv, k []byte) int { return bytes.Compare(p.key, k) })
}

// Set stores a copy of value under key.
func (m *Memory) Set(key, value []byte) {
	i, ok := m.find(key)
	if !ok {
		m.kvs = slices.Insert(m.kvs, i, &kv{key: bytes.Clone(key)})
	}
	m.kvs[i].value = append([]byte{}, value...)
}

// Delete removes key, if it is there.
func (m *Memory) Delete(key []byte) {
	if i, ok := m.find(key); ok {
		m.kvs = slices.Delete(m.kvs, i, i+1)
	}
}

// DeleteRange removes lo <= key < hi.
func (m *Memory) DeleteRange(lo, hi []byte) {
	i, j := m.bounds(lo, hi)
	m.kvs = slices.Delete(m.kvs, i, j)
}

func (m *Memory) bounds(lo, hi []byte) (int, int) {
	i, _ := m.find(lo)
	j, _ := m.find(hi)
	return i, max(i, j)
}

// Get returns a copy of the value under key.
func (m *Memory) Get(key []byte) (value []byte, ok bool, err error) {
	i, ok := m.find(key)
	if !ok {
		return nil, false, nil
	}
	return append([]byte{}, m.kvs[i].value...), true, nil
}

// Scan visits lo <= key < hi in order, or backwards.
func (m *Memory) Scan(lo, hi []byte, reverse bool, visit func(key, value []byte) bool) error {
	i, j := m.bounds(lo, hi)
	part := m.kvs[i:j]
	for n := range part {
		at := n
		if reverse {
			at = len(part) - 1 - n
		}
		if !visit(part[at].key, part[at].value) {
			break
		}
	}
	return nil
}

// Len returns the number of keys.
func (m *Memory) Len() int { return len(m.kvs) }

// Clone returns an independent copy: a snapshot.
func (m *Memory) Clone() *Memory {
	c := &Memory{kvs: make([]*kv, len(m.kvs))}
	for i, p := range m.kvs {
		c.kvs[i] = &kv{bytes.Clone(p.key), append([]byte{}, p.value...)}
	}
	return c
}

// Diff returns the first key at which m and other differ, or nil if they are equal.
func (m *Memory) Diff(other *Memory) []byte {
	for i := 0; ; i++ {
		switch {
		case i == len(m.kvs) && i == len(other.kvs):
			return nil
		case i == len(m.kvs):
			return other.kvs[i].key
		case i == len(other.kvs):
			return m.kvs[i].key
		}

		a, b := m.kvs[i], other.kvs[i]
		if c := bytes.Compare(a.key, b.key); c != 0 || !bytes.Equal(a.value, b.value) {
			if c > 0 {
				return b.key
			}
			return a.key
		}
	}
}

// Same reports whether m and other have the same content.
func (m *Memory) Same(other *Memory) bool { return m.Diff(other) == nil }

// Keys returns the keys of r that begin with kind, in order. It panics if r returns an error.
func Keys(r machine.Reader, kind byte) (keys [][]byte) {
	err := r.Scan([]byte{kind}, []byte{kind + 1}, false /* reverse */, func(key, _ []byte) bool {
		keys = append(keys, bytes.Clone(key))
		return true
	})
	if err != nil {
		panic(err)
	}
	return keys
}

// Put is Set, for machine.Store.
func (m *Memory) Put(key, value []byte) error {
	m.Set(key, value)
	return nil
}

// Commit does nothing, because writes are visible at once.
func (*Memory) Commit() error { return nil }
