package keyspace

import (
	"encoding/binary"
	"unicode/utf8"
)

// RoomPath returns the room key: the part of a stored key that identifies a room, by its epoch and its name.
func RoomPath(epoch uint64, name string) string {
	path := binary.BigEndian.AppendUint64(nil, epoch)
	return string(append(path, byte(len(name)))) + name
}

// ParsePath parses the room key at the start of k.
// The key of the room "live" is its epoch in 8 bytes, then "\x04live".
func ParsePath(k []byte) (epoch uint64, name, rest []byte, ok bool) {
	if len(k) < 9 || len(k) < 9+int(k[8]) {
		return 0, nil, nil, false
	}
	nameEnd := 9 + int(k[8])
	return binary.BigEndian.Uint64(k), k[9:nameEnd], k[nameEnd:], true
}

// NameKey returns the prefix of the keys of one kind that belong to a room's name or to a user.
func NameKey(kind byte, name string) []byte { return AppendText([]byte{kind}, name) }

// EdgeKey returns the prefix of the keys of one kind that belong to an edge.
func EdgeKey(kind byte, edge uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{kind}, edge)
}

// ValidName reports whether a name may be stored: it is UTF-8, and has 1 to limit bytes.
func ValidName[T string | []byte](name T, limit int) bool {
	return len(name) > 0 && len(name) <= limit && utf8.Valid([]byte(name))
}
