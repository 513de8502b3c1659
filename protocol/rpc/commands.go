package rpc

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// Proposal.commands is the encoded form of Section.commands (field 4). So core can append
// what an edge sends to its log, and decodes the commands only to check them.

const commandsField = 4

// AppendCommand appends an encoded Command to the commands of a Proposal.
func AppendCommand(dst, command []byte) []byte {
	dst = protowire.AppendTag(dst, commandsField, protowire.BytesType)
	return protowire.AppendBytes(dst, command)
}

// PackCommands returns the commands of a Proposal.
func PackCommands(commands ...[]byte) []byte {
	size := 0
	for _, c := range commands {
		size += protowire.SizeTag(commandsField) + protowire.SizeBytes(len(c))
	}
	dst := slices.Grow([]byte(nil), size)
	for _, c := range commands {
		dst = AppendCommand(dst, c)
	}
	return dst
}

// NextCommand splits the first command off the commands of a Proposal. ok is false at their
// end, and where they are damaged: then rest is not empty.
func NextCommand(commands []byte) (command, rest []byte, ok bool) {
	num, kind, n := protowire.ConsumeTag(commands)
	if n < 0 || num != commandsField || kind != protowire.BytesType {
		return nil, commands, false
	}
	command, m := protowire.ConsumeBytes(commands[n:])
	if m < 0 {
		return nil, commands, false
	}
	return command, commands[n+m:], true
}

// deadlineField has the field number of the deadline for each operation of a Command that
// has one.
var deadlineField = map[protowire.Number]protowire.Number{
	commandPublish: publishDeadline,
	5:              9, // moderate
}

// SetDeadline replaces the deadline of an encoded Command by ms without changing the
// command's length. Commands without a deadline stay unchanged. If ms needs more bytes
// than the old deadline, the deadline becomes 0, which means none; the times of this
// century all need the same number of bytes.
func SetDeadline(command []byte, ms int64) {
	ChangeDeadline(command, func(int64) int64 { return ms })
}

// ChangeDeadline replaces the deadline of an encoded Command by change(old deadline), in place, as SetDeadline does.
func ChangeDeadline(command []byte, change func(ms int64) int64) {
	op, kind, tagLength := protowire.ConsumeTag(command)
	field, has := deadlineField[op]
	if tagLength < 0 || !has || kind != protowire.BytesType {
		return
	}
	body, valueLength := protowire.ConsumeBytes(command[tagLength:])
	if valueLength < 0 {
		return
	}

	for len(body) > 0 {
		num, kind, tagLength := protowire.ConsumeTag(body)
		if tagLength < 0 {
			return
		}
		valueLength := protowire.ConsumeFieldValue(num, kind, body[tagLength:])
		if valueLength < 0 {
			return
		}

		if num == field && kind == protowire.VarintType {
			old, _ := protowire.ConsumeVarint(body[tagLength:])
			overwrite(body[tagLength:tagLength+valueLength], uint64(change(int64(old))))
		}
		body = body[tagLength+valueLength:]
	}
}

// overwrite replaces a varint by one of the same length, or by 0 if v needs more bytes.
func overwrite(b []byte, v uint64) {
	if protowire.SizeVarint(v) > len(b) {
		v = 0
	}
	// Every byte but the last gets the continuation bit, so a small value is padded to the old length.
	for i := range b {
		b[i] = byte(v)&0x7f | 0x80
		v >>= 7
	}
	b[len(b)-1] &= 0x7f
}
