package room

import (
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/outbox"
	"github.com/barrage-im/barrage/core/room/review"
	"github.com/barrage-im/barrage/core/room/slowmode"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Divide returns the values that the old shard (parent) and the new one (child) store under a key after a split. nil
// means that the shard does not get the key. It implements machine.Splitting.
func (*Shard) Divide(split *rpc.Cut, key, value []byte) (parent, child []byte, err error) {
	return divide(split, key, value)
}

func divide(split *rpc.Cut, key, value []byte) (parent, child []byte, err error) {
	content, err := machine.OpenValue(key, value) // this checks the key too
	if err != nil {
		return nil, nil, err
	}
	if split.GetRecovery() { // a recovery replaces the parent, so the child gets everything
		return nil, value, nil
	}
	return kindOf[key[0]].split(split, key, value, content)
}

// FinishSplit implements machine.Splitting.
func (s *Shard) FinishSplit(divided machine.Reader, parent, child machine.Batch) error {
	if err := s.reviews.FinishSplit(divided, parent, child); err != nil {
		return err
	}
	return s.outbox.FinishSplit(divided, child)
}

// LoadDivided implements machine.Splitting. The rooms are passed on in memory, because reading them would be nearly all
// of a busy shard's downtime.
func (s *Shard) LoadDivided(parent machine.Reader, child machine.Machine, ofChild machine.Reader) error {
	var kept, moved []*room
	for r := range s.rooms.all {
		if s.splitter.decided.GetCut().Moves(r.log.Name()) {
			moved = append(moved, r)
		} else {
			kept = append(kept, r)
		}
	}

	if c, ok := child.(*Shard); ok {
		err := loader{s: c, split: true, inherited: moved}.run(ofChild)
		if err != nil {
			return err
		}
	}
	return loader{s: s, split: true, inherited: kept}.run(parent)
}

// DivideStream is a split for a restore, which has only a stream of key-value entries. It visits those of source that
// belong to a shard after the split. The ones that FinishSplit would write come last.
func DivideStream(split *rpc.Cut, shard uint32, source func(visit func(key, value []byte) error) error, visit func(key, value []byte) error) error {
	isChild := shard != split.GetFrom()
	parts := []streamSplit{&review.StreamSplit{}, &outbox.StreamSplit{Parent: split.GetFrom(), IsChild: isChild}}

	err := source(func(key, value []byte) error {
		kept, child, err := divide(split, key, value)
		if isChild {
			kept = child
		}
		if err != nil || kept == nil {
			return err
		}

		content, err := machine.OpenValue(key, kept)
		if err != nil {
			return err
		}
		for _, part := range parts {
			replacedLater, err := part.Add(key, content)
			if replacedLater || err != nil {
				return err
			}
		}
		return visit(key, kept)
	})

	for _, part := range parts {
		key, content := part.Finish()
		if err == nil && key != nil {
			err = visit(key, machine.EndValue(key, append(machine.BeginValue(nil), content...)))
		}
	}
	return err
}

// A streamSplit recomputes the one entry of a component that depends on the outcome of a split. Add sees each entry, and
// reports whether to leave it out. Finish returns the entry that replaces it, or a nil key.
type streamSplit interface {
	Add(key, content []byte) (replaced bool, err error)
	Finish() (key, content []byte)
}

// A splitFunc returns the values that the two shards store under a key; nil: none.
type splitFunc func(split *rpc.Cut, key, value, content []byte) (parent, child []byte, err error)

func toBoth(_ *rpc.Cut, _, value, _ []byte) (parent, child []byte, err error) {
	return value, value, nil
}

func toParent(_ *rpc.Cut, _, value, _ []byte) (parent, child []byte, err error) {
	return value, nil, nil
}

func unknownKind(_ *rpc.Cut, key, _, _ []byte) (parent, child []byte, err error) {
	return nil, nil, fmt.Errorf("stored key %q of an unknown kind: %w", key, ErrCorrupt)
}

// byRoom returns a splitFunc that sends a key to the shard that gets its room, or to both shards if the key names no
// room. nameIn extracts the room's name from the key.
func byRoom(nameIn func(key []byte) string) splitFunc {
	return func(split *rpc.Cut, key, value, _ []byte) (parent, child []byte, err error) {
		switch name := nameIn(key[1:]); {
		case name == "":
			return value, value, nil
		case split.Moves(name):
			return nil, value, nil
		}
		return value, nil, nil
	}
}

// The functions below extract the room's name from a key without its first byte. A "text" is a string preceded by its
// length as a uvarint. Package keyspace shows the layout of each key.

func nameIsKey(k []byte) string           { return string(k) }
func nameInFirstText(k []byte) string     { return (&keyspace.Fields{Rest: k}).Text() }
func nameInSecondText(k []byte) string    { return nameInFirstText([]byte(nameAfterText(k))) }
func nameAfterLengthByte(k []byte) string { return string(k[1 : 1+int(k[0])]) }
func nameAfterTwoNumbers(k []byte) string { return string(k[16:]) }
func nameBeforeUser(k []byte) string      { return slowmode.RoomOf(string(k)) }

func nameAfterText(k []byte) string {
	f := keyspace.Fields{Rest: k}
	f.Text()
	return string(f.Rest)
}

func nameInPath(k []byte) string {
	_, name, _, _ := keyspace.ParsePath(k)
	return string(name)
}
