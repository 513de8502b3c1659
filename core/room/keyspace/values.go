package keyspace

import (
	"fmt"
	"hash/maphash"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
)

// Put stores content with a checksum. It allocates, so it is only for values that are rarely written.
func Put(b machine.Batch, key, content []byte) {
	b.Set(key, machine.EndValue(key, append(machine.BeginValue(nil), content...)))
}

// Read returns the verified content of a key, or nil.
func Read(r machine.Reader, key []byte) ([]byte, error) {
	value, ok, err := r.Get(key)
	if err != nil || !ok {
		return nil, err
	}
	return machine.OpenValue(key, value)
}

// Encode returns the deterministic encoding of a message. It is never nil.
func Encode(m proto.Message) []byte {
	content, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend([]byte{}, m)
	if err != nil {
		panic("room: cannot encode what was decoded: " + err.Error())
	}
	return content
}

// Decode decodes the content of a key. The error is machine.ErrCorrupt.
func Decode(key, content []byte, m proto.Message) error {
	if proto.Unmarshal(content, m) != nil {
		return fmt.Errorf("stored record %q: %w", key, machine.ErrCorrupt)
	}
	return nil
}

// Scan visits all entries of one kind of key, up to the first error.
func Scan(store machine.Reader, kind byte, visit func(key, value []byte) error) error {
	return machine.Each(store, kind, kind+1, visit)
}

var seed = maphash.MakeSeed()

// Hash hashes a key and its content. Hashes can be compared only within one process.
func Hash(key, content []byte) uint64 {
	return maphash.Comparable(seed, [2]string{string(key), string(content)})
}
