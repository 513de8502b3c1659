package history

import (
	"math"
	"time"

	"github.com/anishathalye/porcupine"
)

// maxLinear bounds the messages of a room that CheckLinearizable checks. The search takes
// exponential time if it fails.
const maxLinear = 2000

// operation is one step on a room's log: an append that was given seq, or a read that saw
// seq, which requires at least as many messages.
type operation struct {
	append bool
	seq    uint64
}

// logModel models a room. Its state is the number of messages.
var logModel = porcupine.Model{
	Init: func() any { return uint64(0) },
	Step: func(state, input, _ any) (bool, any) {
		n, op := state.(uint64), input.(operation)
		if op.append {
			return op.seq == n+1, n + 1
		}
		return op.seq <= n, n
	},
}

// CheckLinearizable checks each room with Porcupine: is there one order of all appends
// that fits every call, acknowledgement and first delivery in real time? It checks only
// rooms with at most 2,000 messages whose whole log was read, and spends at most limit on
// each. Violations are added to report. It returns the rooms that it skipped or could not
// decide in time. An append without a response may have happened at any later time.
func CheckLinearizable(events []Event, limit time.Duration, report *Report) (undecided []string) {
	scratch := &Report{}
	rooms, names := gather(scratch, events)
	for _, name := range names {
		r := rooms[name]
		if r.log == nil || r.log.First != 1 || len(r.sent) > maxLinear || r.log.Last > maxLinear {
			undecided = append(undecided, name)
			continue
		}
		switch porcupine.CheckOperationsTimeout(logModel, r.operations(), limit) {
		case porcupine.Illegal:
			report.add(C1e, name, []Event{*r.log}, "no order of its %d appends fits all acknowledgements and deliveries", len(r.sent))
		case porcupine.Unknown:
			undecided = append(undecided, name)
		case porcupine.Ok:
		}
	}
	return undecided
}

// operations converts the room's messages to Porcupine's input: an append for each send, and a read for each first
// delivery.
func (r *room) operations() []porcupine.Operation {
	var ops []porcupine.Operation
	add := func(op operation, call, returnedAt int64) {
		ops = append(ops, porcupine.Operation{ClientId: len(ops), Input: op, Call: call, Return: returnedAt})
	}

	for _, m := range r.sent {
		seq := uint64(0)
		returnedAt := int64(math.MaxInt64)
		switch {
		case m.ack != nil:
			seq, returnedAt = m.ack.Seq, m.ack.At
		case m.logEntry != nil:
			seq = m.logEntry.Seq
		default:
			continue // not acknowledged and not in the log: treat it as not appended
		}

		add(operation{append: true, seq: seq}, m.send.At, returnedAt)
		if m.delivery != nil {
			// A delivery has no request, so the read may have taken effect at any time before it arrived.
			add(operation{seq: m.delivery.Seq}, math.MinInt64, m.delivery.At)
		}
	}
	return ops
}
