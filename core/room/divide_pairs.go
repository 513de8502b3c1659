package room

import (
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// DividePairs is a split for a restore, which has only a stream of pairs. It visits those of each that belong to a shard
// after a cut. The pairs that FinishSplit would write come last.
func DividePairs(cut *rpc.Cut, shard uint32, each func(visit func(key, value []byte) error) error, visit func(key, value []byte) error) error {
	d := division{cut: cut, child: shard != cut.GetFrom()}
	err := each(func(key, value []byte) error {
		kept, child, err := new(Shard).Divide(cut, key, value)
		if d.child {
			kept = child
		}
		if err != nil || kept == nil {
			return err
		}
		if later, err := d.note(key, kept); later || err != nil {
			return err
		}
		return visit(key, kept)
	})
	add := func(key, content []byte) {
		if err == nil {
			err = visit(key, machine.EndValue(key, append(machine.BeginValue(nil), content...)))
		}
	}
	if d.reviews != nil {
		f := fields{b: d.reviews}
		number, _, due := f.uvarint(), f.uvarint(), f.uvarint()
		add(countsKey(""), uvarints(number, d.reviewBytes, due))
	}
	if d.child && d.hasEvents {
		d.origins = append(d.origins, origin{cut.GetFrom(), d.next})
	}
	if len(d.origins) > 0 {
		add([]byte{keyOrigins}, d.origins.encode())
	}
	return err
}

// A division collects what DividePairs needs for its last pairs.
type division struct {
	cut   *rpc.Cut
	child bool

	reviews     []byte // the stored totals
	reviewBytes uint64 // of this side
	origins     origins
	hasEvents   bool
	next        [rpc.EventQueues]uint64
}

// note looks at a pair of this side, and reports whether it is written later.
func (d *division) note(key, value []byte) (later bool, _ error) {
	content, err := machine.OpenValue(key, value)
	switch {
	case err != nil:
	case key[0] == keyQueue && len(key) == 1:
		d.reviews, later = append([]byte{}, content...), true
	case key[0] == keyOrigins:
		d.origins, err = decodeOrigins(content)
		later = true
	case key[0] == keyItem:
		x := &rpc.StoredReview{}
		if err = decode(key, content, x); x.TextUntil != 0 {
			d.reviewBytes += uint64(proto.Size(x))
		}
	case key[0] == keyNumbers: // before the events. An empty queue needs its number too, because a restore shifts it
		var ok bool
		if d.next, _, _, ok = decodeNumbers(content); !ok {
			err = fmt.Errorf("stored numbers of events: %w", ErrCorrupt)
		}
	case key[0] == keyEvent && len(key) == 10 && key[1] < rpc.EventQueues:
		d.hasEvents, d.next[key[1]] = true, binary.BigEndian.Uint64(key[2:])+1
	}
	return later, err
}
