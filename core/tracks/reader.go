package tracks

import (
	"cmp"
	"context"
	"io"
	"runtime"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/machine"
)

const (
	// slotBytes is how much a reader may read before it gives up its scheduler slot. That takes a few milliseconds.
	slotBytes = 2 << 20
	// keyBytes is what each visited key is charged, in addition to its value.
	keyBytes = 128
	// seekBytes is what each seek is charged.
	seekBytes = 8 << 10
)

// A fairReader reads a snapshot in pieces of slotBytes. After each piece, it passes its slot to the read that has
// waited longest, and stops if its caller has left.
type fairReader struct {
	ctx   context.Context //nolint:containedctx // machine.Reader takes none, and this reader lives for one call
	shard Shard
	slots call.Slots

	snapshot  machine.Reader // nil before the first slot
	closer    io.Closer
	hasSlot   bool
	bytesLeft int   // what remains of slotBytes in this slot
	err       error // why it has stopped
}

// spend counts work, and waits for the next slot if this one is used up. It reports whether the read may continue.
func (r *fairReader) spend(bytes int) bool {
	r.bytesLeft -= bytes
	if r.bytesLeft > 0 {
		return true
	}

	if r.hasSlot {
		r.slots.Release()
		runtime.Gosched() // live rooms may be waiting for this CPU
	}

	r.err = status.FromContextError(r.ctx.Err()).Err()
	if r.err == nil {
		r.err = r.slots.Acquire(r.ctx)
	}
	r.hasSlot = r.err == nil
	if !r.hasSlot {
		return false
	}

	if r.snapshot == nil {
		r.snapshot, r.closer = r.shard.Reader()
	}
	r.bytesLeft = slotBytes
	return true
}

// Get implements machine.Reader.
func (r *fairReader) Get(key []byte) ([]byte, bool, error) {
	if !r.spend(seekBytes) {
		return nil, false, r.err
	}
	return r.snapshot.Get(key)
}

// Scan implements machine.Reader.
func (r *fairReader) Scan(lo, hi []byte, reverse bool, visit func(key, value []byte) bool) error {
	if !r.spend(seekBytes) {
		return r.err
	}
	err := r.snapshot.Scan(lo, hi, reverse, func(key, value []byte) bool { return r.spend(keyBytes+len(value)) && visit(key, value) })
	return cmp.Or(err, r.err)
}

func (r *fairReader) close() error {
	if r.hasSlot {
		r.slots.Release()
	}
	if r.closer != nil {
		if err := r.closer.Close(); err != nil {
			return status.Error(codes.Internal, err.Error())
		}
	}
	return r.err
}
