package room

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
)

// Settings and review queues are only in the store, so their number costs no memory. Apply reads and writes them through
// the functions of this file, which show an entry its own writes. The store has those of earlier entries.

// written holds the current entry's writes, by key. A deleted key has nil.
type written map[string][]byte

func (s *Shard) write(key, content []byte) {
	if s.written == nil {
		s.written = written{}
	}
	s.written[string(key)], s.deferred.urgent = content, true
	if content == nil {
		s.batch.Delete(key)
	} else {
		s.put(key, content)
	}
}

func (s *Shard) remove(key []byte) { s.write(key, nil) }

// present is the content of a key that only has to exist.
var present = []byte{}

func (s *Shard) writeMessage(key []byte, m proto.Message) { s.write(key, encode(m)) }

func encode(m proto.Message) []byte {
	content, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend([]byte{}, m)
	if err != nil {
		panic("room: cannot encode what was decoded: " + err.Error())
	}
	return content
}

// read returns the content of a key, or nil.
func (s *Shard) read(key []byte) []byte {
	content, ok := s.written[string(key)]
	if !ok {
		var err error
		content, err = readContent(s.store, key)
		s.fail(err)
	}
	return content
}

// readMessage decodes the content of a key, and reports whether there is one.
func (s *Shard) readMessage(key []byte, m proto.Message) bool {
	content := s.read(key)
	s.fail(decode(key, content, m))
	return content != nil
}

func readContent(r machine.Reader, key []byte) ([]byte, error) {
	value, ok, err := r.Get(key)
	if err != nil || !ok {
		return nil, err
	}
	return machine.OpenValue(key, value)
}

func decode(key, content []byte, m proto.Message) error {
	if proto.Unmarshal(content, m) != nil {
		return fmt.Errorf("stored record %q: %w", key, ErrCorrupt)
	}
	return nil
}

// keysAfter returns what follows a prefix in the first keys that have it, in order, at most limit of them.
func (s *Shard) keysAfter(prefix []byte, limit int) [][]byte {
	found := map[string]bool{}
	s.fail(s.store.Scan(prefix, machine.PrefixEnd(prefix), false, func(key, _ []byte) bool {
		if _, changed := s.written[string(key)]; !changed {
			found[string(key)] = true
		}
		return len(found) < limit
	}))
	for key, content := range s.written {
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

// nameKey returns the beginning of the keys of one kind that belong to a room's name or to a user.
func nameKey(kind byte, name string) []byte { return appendText([]byte{kind}, name) }
