package txn

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
)

// The store does not show the writes of the entry that is being applied. So this file also keeps them in Tx.written,
// and its reads look there first.

// Write stores a value that is not kept in memory. Unlike Put, it is visible at once to the methods below.
func (tx *Tx) Write(key, content []byte) {
	if tx.written == nil {
		tx.written = map[string][]byte{}
	}
	tx.written[string(key)] = content
	tx.Urgent = true // the next entry may read this value from the store

	if content == nil {
		tx.Batch.Delete(key)
	} else {
		tx.Put(key, content)
	}
}

// Remove deletes a value that Write has stored.
func (tx *Tx) Remove(key []byte) { tx.Write(key, nil) }

// WriteMessage is Write for a message.
func (tx *Tx) WriteMessage(key []byte, m proto.Message) { tx.Write(key, keyspace.Encode(m)) }

// Read returns the content of a key, or nil.
func (tx *Tx) Read(key []byte) []byte {
	content, ok := tx.written[string(key)]
	if !ok {
		var err error
		content, err = keyspace.Read(tx.Store, key)
		tx.Fail(err)
	}
	return content
}

// ReadMessage decodes the content of a key, and reports whether there is one.
func (tx *Tx) ReadMessage(key []byte, m proto.Message) bool {
	content := tx.Read(key)
	tx.Fail(keyspace.Decode(key, content, m))
	return content != nil
}

// KeysAfter returns the first limit keys that begin with prefix, in order and without the prefix.
func (tx *Tx) KeysAfter(prefix []byte, limit int) [][]byte {
	// For the keys that this entry has written or removed, written counts instead of the store.
	found := map[string]bool{}
	tx.Fail(tx.Store.Scan(prefix, machine.PrefixEnd(prefix), false /* reverse */, func(key, _ []byte) bool {
		if _, changed := tx.written[string(key)]; !changed {
			found[string(key)] = true
		}
		return len(found) < limit
	}))

	for key, content := range tx.written {
		if content != nil && bytes.HasPrefix([]byte(key), prefix) {
			found[key] = true
		}
	}

	var rests [][]byte
	for _, key := range slices.Sorted(maps.Keys(found))[:min(limit, len(found))] {
		rests = append(rests, []byte(key[len(prefix):]))
	}
	return rests
}

// ReadNumber reads a value that is one uvarint. It returns 0 if there is none.
func (tx *Tx) ReadNumber(key []byte) uint64 {
	n, _ := binary.Uvarint(tx.Read(key))
	return n
}

// HasKey reports whether match accepts any key that begins with the byte kind. match gets the key without that byte.
func (tx *Tx) HasKey(kind byte, match func(string) bool) (found bool) {
	for key, content := range tx.written {
		if key[0] == kind && content != nil && match(key[1:]) {
			return true
		}
	}

	tx.Fail(tx.Store.Scan([]byte{kind}, machine.PrefixEnd([]byte{kind}), false /* reverse */, func(key, _ []byte) bool {
		_, changed := tx.written[string(key)]
		found = !changed && match(string(key[1:]))
		return !found
	}))
	return found
}
