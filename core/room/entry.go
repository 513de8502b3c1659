package room

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// An entry is an rpc.Entry between machine.BeginEntry and EndEntry. Its sections were encoded by their authors; the
// leader only concatenates them.

// Errors of Apply. Both stop the replica, because it must not skip an entry.
var (
	ErrNewer   = machine.ErrNewer
	ErrCorrupt = machine.ErrCorrupt
)

// AppendEntry encodes sections, each made by AppendSection, as one log entry. timeMS is the shard's time.
func AppendEntry(dst []byte, timeMS int64, sections []byte) []byte {
	start := len(dst)
	dst = machine.BeginEntry(dst)
	dst = protowire.AppendTag(dst, 1, protowire.VarintType)
	dst = protowire.AppendVarint(dst, uint64(timeMS))
	dst = append(dst, sections...)
	return machine.EndEntry(dst, start)
}

// AppendSection appends one rpc.Section with its field tag in rpc.Entry, so that concatenated sections make an entry.
// commands have the format of rpc.Proposal.
func AppendSection(dst []byte, edge, generation, first uint64, commands []byte) []byte {
	size := 1 + 8 + 1 + protowire.SizeVarint(generation) + 1 + protowire.SizeVarint(first) + len(commands)
	dst = slices.Grow(dst, size+1+protowire.SizeVarint(uint64(size)))
	dst = protowire.AppendTag(dst, 2, protowire.BytesType)
	dst = protowire.AppendVarint(dst, uint64(size))
	dst = protowire.AppendTag(dst, 1, protowire.Fixed64Type)
	dst = protowire.AppendFixed64(dst, edge)
	dst = protowire.AppendTag(dst, 2, protowire.VarintType)
	dst = protowire.AppendVarint(dst, generation)
	dst = protowire.AppendTag(dst, 3, protowire.VarintType)
	dst = protowire.AppendVarint(dst, first)
	return append(dst, commands...)
}

// section is a decoded rpc.Section; its commands lie in the payload.
type section struct {
	edge, generation, first uint64
	bad                     bool // the section cannot be decoded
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
	opCutShard        = 29
)

// Known reports whether every replica can apply an encoded rpc.Command of an edge. A core node refuses other commands
// before they get into the log. Otherwise replicas of this version, or of the previous one, would have to stop. A
// damaged command counts as known: it is answered with BadCommand.
func Known(cmd []byte) bool {
	c, err := parseCommand(cmd)
	// Only the leader writes these, when all replicas are ready.
	return err == nil && c.op != opRaiseLevel && c.op != opWebhooks && c.op != opEventsDelivered && c.op != opReplayEvents && c.op != opPatterns && c.op != opEraseName && c.op != opCutShard
}

// parseCommand finds the only operation of a command. A new meaning needs a new operation, because an old version
// stops at an unknown operation. An unknown field within an operation is only ignored or refused.
func parseCommand(cmd []byte) (command, error) {
	var c command
	for fields := 0; len(cmd) > 0; fields++ {
		num, kind, n := protowire.ConsumeTag(cmd)
		if n < 0 {
			return command{}, nil
		}
		m := protowire.ConsumeFieldValue(num, kind, cmd[n:])
		if m < 0 {
			return command{}, nil
		}
		switch num {
		case opLease, opPublish, opPresence, opRelease, opModerate, opReact, opTick, opTerm, opPolicies, opRaiseLevel, opWebhooks, opEventsDelivered, opReplayEvents, opPatterns, opEraseName, opCutShard:
			if fields > 0 || kind != protowire.BytesType {
				return command{}, nil
			}
			c.op = num
			c.body, _ = protowire.ConsumeBytes(cmd[n:])
			if num == opRaiseLevel {
				if err := checkRaise(c.body); err != nil {
					return command{}, err
				}
			}
		default:
			return command{}, fmt.Errorf("command %d: %w", num, ErrNewer)
		}
		cmd = cmd[n+m:]
	}
	return c, nil
}

// decodeEntry verifies the entry's checksum and finds all commands. So an entry that cannot be applied is refused
// before any part of it is applied. dayMS is 0 if the entry has no time of day.
func (s *Shard) decodeEntry(payload []byte) (timeMS, dayMS int64, err error) {
	s.sections, s.commands = s.sections[:0], s.commands[:0]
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
			if body, n = protowire.ConsumeBytes(b); n >= 0 {
				if err := s.decodeSection(body); err != nil {
					return 0, 0, err
				}
			}
		case num == 3 && kind == protowire.VarintType:
			var v uint64
			v, n = protowire.ConsumeVarint(b)
			dayMS = int64(v)
		default:
			return 0, 0, fmt.Errorf("entry field %d: %w", num, ErrNewer)
		}
		if n < 0 {
			return 0, 0, fmt.Errorf("entry field %d: %w", num, ErrCorrupt)
		}
		b = b[n:]
	}
	return timeMS, dayMS, nil
}

func (s *Shard) decodeSection(b []byte) error {
	var sec section
	start := len(s.commands)
	for len(b) > 0 && !sec.bad {
		num, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			sec.bad = true
			break
		}
		b = b[n:]
		switch {
		case num == 1 && kind == protowire.Fixed64Type:
			sec.edge, n = protowire.ConsumeFixed64(b)
		case num == 2 && kind == protowire.VarintType:
			sec.generation, n = protowire.ConsumeVarint(b)
		case num == 3 && kind == protowire.VarintType:
			sec.first, n = protowire.ConsumeVarint(b)
		case num == 4 && kind == protowire.BytesType:
			var cmd []byte
			if cmd, n = protowire.ConsumeBytes(b); n >= 0 {
				c, err := parseCommand(cmd)
				if err != nil {
					return err
				}
				s.commands = append(s.commands, c)
			}
		case num == fieldTraces && kind == protowire.BytesType:
			var t []byte
			if t, n = protowire.ConsumeBytes(b); n >= 0 {
				sec.trace(t)
			}
		case num > fieldTraces:
			return fmt.Errorf("section field %d: %w", num, ErrNewer)
		default:
			n = -1
		}
		if n < 0 {
			sec.bad = true
			break
		}
		b = b[n:]
	}
	// If this append has moved s.commands to a larger array, the earlier sections still use the old one.
	sec.commands = s.commands[start:len(s.commands):len(s.commands)]
	if sec.bad {
		sec = section{bad: true}
	}
	s.sections = append(s.sections, sec)
	return nil
}
