package room

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/lanes"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A decoder splits entries into edge batches and commands. It reuses its memory.
type decoder struct {
	batches  []edgeBatch
	commands []command
}

// edgeBatch is a decoded rpc.Section; its commands lie in the payload.
type edgeBatch struct {
	edge, generation, first uint64
	bad                     bool // the edge batch cannot be decoded
	shortage                rpc.Shortage
	commands                []command
	traces                  []*rpc.Trace
}

// command is a decoded rpc.Command, which has exactly one field.
type command struct {
	op   protowire.Number // 0: the command cannot be decoded
	body []byte
}

// The operations, by their field number in rpc.Command.
const (
	opLease    = 1
	opPublish  = 2
	opPresence = 3
	opRelease  = 4
	opModerate = 5
	opReact    = 6
	opTick     = 16
	opTerm     = 17
	opPolicies = 18

	opRaiseLevel = 19

	opWebhooks        = 20
	opEventsDelivered = 21
	opPatterns        = 24
	opReplayEvents    = 27
	opEraseName       = 28
	opSplit           = 29
)

// Known reports whether every replica can apply an encoded rpc.Command of an edge. A core node refuses other commands
// before they get into the log. Otherwise replicas of this version, or of the previous one, would have to stop. A
// damaged command counts as known: it gets BadCommand.
func Known(cmd []byte) bool {
	c, err := parseCommand(cmd)
	if err != nil {
		return false
	}

	switch c.op {
	case opRaiseLevel, opWebhooks, opEventsDelivered, opReplayEvents, opPatterns, opEraseName, opSplit:
		return false // only the leader writes these, when all replicas are ready
	default:
		return true
	}
}

// IsLease reports whether an encoded rpc.Command is a lease.
func IsLease(cmd []byte) bool {
	c, err := parseCommand(cmd)
	return err == nil && c.op == opLease
}

// LevelOf returns the level that a shard needs before an edge's encoded rpc.Command may enter its log.
func LevelOf(cmd []byte) uint32 {
	if c, err := parseCommand(cmd); err == nil && c.op == opReact {
		return rpc.LevelReactions
	}
	return 1
}

// parseCommand finds the only operation of a command. For a malformed command it returns the zero command and no error,
// so that it is refused with BadCommand. For an unknown operation or level it returns ErrNewer, which stops the replica.
//
// New behaviour therefore needs a new operation: an old version would only ignore or refuse a new field of an existing
// one.
func parseCommand(cmd []byte) (command, error) {
	var c command
	for fields := 0; len(cmd) > 0; fields++ {
		num, kind, tagLen := protowire.ConsumeTag(cmd)
		if tagLen < 0 {
			return command{}, nil
		}
		valueLen := protowire.ConsumeFieldValue(num, kind, cmd[tagLen:])
		if valueLen < 0 {
			return command{}, nil
		}

		switch num {
		case opLease, opPublish, opPresence, opRelease, opModerate, opReact, opTick, opTerm, opPolicies, opRaiseLevel, opWebhooks, opEventsDelivered, opReplayEvents, opPatterns, opEraseName, opSplit:
			if fields > 0 || kind != protowire.BytesType {
				return command{}, nil
			}
			c.op = num
			c.body, _ = protowire.ConsumeBytes(cmd[tagLen:])
			if num == opRaiseLevel {
				if err := checkRaise(c.body); err != nil {
					return command{}, err
				}
			}
		default:
			return command{}, fmt.Errorf("command %d: %w", num, ErrNewer)
		}
		cmd = cmd[tagLen+valueLen:]
	}
	return c, nil
}

// decodeEntry verifies the entry's checksum and finds all commands. So an entry that cannot be applied is refused
// before any part of it is applied. wallMS is 0 if the entry has no wall-clock time.
//
// The content is an rpc.Entry, with these field numbers:
//
//	1: the shard's time
//	2: an edge batch, repeated
//	3: the wall-clock time
func (d *decoder) decodeEntry(payload []byte) (timeMS, wallMS int64, err error) {
	d.batches = d.batches[:0]
	d.commands = d.commands[:0]

	b, err := machine.OpenEntry(payload)
	if err != nil {
		return 0, 0, err
	}

	for len(b) > 0 {
		num, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return 0, 0, fmt.Errorf("entry field: %w", ErrCorrupt)
		}
		b = b[n:]

		switch {
		case num == 1 && kind == protowire.VarintType:
			var v uint64
			v, n = protowire.ConsumeVarint(b)
			timeMS = int64(v)
		case num == 2 && kind == protowire.BytesType:
			var body []byte
			body, n = protowire.ConsumeBytes(b)
			if n >= 0 {
				if err := d.decodeEdgeBatch(body); err != nil {
					return 0, 0, err
				}
			}
		case num == 3 && kind == protowire.VarintType:
			var v uint64
			v, n = protowire.ConsumeVarint(b)
			wallMS = int64(v)
		default:
			return 0, 0, fmt.Errorf("entry field %d: %w", num, ErrNewer)
		}
		if n < 0 {
			return 0, 0, fmt.Errorf("entry field %d: %w", num, ErrCorrupt)
		}
		b = b[n:]
	}
	return timeMS, wallMS, nil
}

// decodeEdgeBatch appends an rpc.Section to d.batches. A malformed one is marked as bad, and is no error. For example:
//
//	1: edge 7, 2: generation 1, 3: first ordinal 1, 4: a lease, 4: a publish, 5: the trace of that publish
func (d *decoder) decodeEdgeBatch(b []byte) error {
	var batch edgeBatch
	start := len(d.commands)
	for len(b) > 0 && !batch.bad {
		num, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			batch.bad = true
			break
		}
		b = b[n:]

		switch {
		case num == 1 && kind == protowire.Fixed64Type:
			batch.edge, n = protowire.ConsumeFixed64(b)
		case num == 2 && kind == protowire.VarintType:
			batch.generation, n = protowire.ConsumeVarint(b)
		case num == 3 && kind == protowire.VarintType:
			batch.first, n = protowire.ConsumeVarint(b)
		case num == 4 && kind == protowire.BytesType:
			var cmd []byte
			cmd, n = protowire.ConsumeBytes(b)
			if n >= 0 {
				c, err := parseCommand(cmd)
				if err != nil {
					return err
				}
				d.commands = append(d.commands, c)
			}
		case num == fieldTraces && kind == protowire.BytesType:
			var t []byte
			t, n = protowire.ConsumeBytes(b)
			if n >= 0 {
				batch.trace(t)
			}
		case num == fieldShortage && kind == protowire.VarintType:
			var shortage uint64
			shortage, n = protowire.ConsumeVarint(b)
			batch.shortage = rpc.Shortage(min(shortage, uint64(rpc.Shortage_SHORTAGE_KEYS)))
		case num > fieldShortage:
			return fmt.Errorf("batch field %d: %w", num, ErrNewer)
		default:
			n = -1 // a known field with the wrong type; protowire also reports errors as negative lengths
		}
		if n < 0 {
			batch.bad = true
			break
		}
		b = b[n:]
	}

	// If an append has moved d.commands to a larger array, the earlier edge batches still use the old one.
	batch.commands = d.commands[start:len(d.commands):len(d.commands)]
	if batch.bad {
		batch = edgeBatch{bad: true}
	}
	d.batches = append(d.batches, batch)
	return nil
}

// hasTerm reports whether this entry is the first one of a new leader. Then leases that ended during the election are
// renewed, and do not expire.
func (d *decoder) hasTerm() bool {
	for i := range d.batches {
		if d.batches[i].edge == 0 { // the leader's own batch
			for _, c := range d.batches[i].commands {
				if c.op == opTerm {
					return true
				}
			}
		}
	}
	return false
}

// header returns what a lane must know to accept the edge batch.
func (batch *edgeBatch) header() lanes.EdgeBatch {
	h := lanes.EdgeBatch{Edge: batch.edge, Generation: batch.generation, First: batch.first, Commands: len(batch.commands)}
	if batch.first == 1 && len(batch.commands) > 0 && batch.commands[0].op == opLease {
		h.Lease = lanes.DecodeLease(batch.commands[0].body)
	}
	return h
}
