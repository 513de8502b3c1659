package protocol

import (
	"bytes"
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"
)

// A reply names the message that it answers by its seq: field 17 of barrage.v1.Message, at the end of its body. So the
// seq is a part of what a retry must repeat, and a tombstone does not have it. A comment in a track is never a reply.

const replyToTag = "\x88\x01" // 17<<3

// ReplyToSize is the number of bytes that AppendReplyTo appends.
func ReplyToSize(seq uint64) int {
	if seq == 0 {
		return 0
	}
	return len(replyToTag) + protowire.SizeVarint(seq)
}

// AppendReplyTo appends the last field of a reply's body, and nothing for 0.
func AppendReplyTo(dst []byte, seq uint64) []byte {
	if seq == 0 {
		return dst
	}
	return binary.AppendUvarint(append(dst, replyToTag...), seq)
}

// ReplyToOf returns the seq that a body answers, or 0.
func ReplyToOf(body []byte) uint64 {
	value, ok := bytes.CutPrefix(afterTexts(body), []byte(replyToTag))
	if !ok {
		return 0
	}
	seq, _ := binary.Uvarint(value)
	return seq
}
