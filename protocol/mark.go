package protocol

import (
	"bytes"
	"encoding/binary"
)

// A record is an encoded message. It contains, in this order: seq, time, mark, sender attributes and body. The
// attributes are back_end and profile, which the edge takes from the sender's token.
//
// A record's mark contains what moderation adds to a message: fields 8 to 13 and 18 of
// barrage.v1.Message. It is stored between time and body, so it can be read without parsing
// the body. A plain record has no mark and uses no bytes for it.

// Protobuf tags of the mark: the field number shifted by 3, plus the wire type (0 for a varint, 2 for a string).
const (
	retractsTag  = 8 << 3
	goneTag      = 9<<3 | 2
	reservedTag  = 10 << 3
	shadowTag    = 11 << 3
	purgeTag     = 12<<3 | 2
	moderatorTag = 13 << 3
)

// clearedField is the whole field 18 with the value true. Its tag has two bytes.
const clearedField = "\x90\x01\x01"

// flagSize is the encoded size of a bool field that is true: its tag, and the byte 1.
const flagSize = 2

// Why a record has no content: Message.gone.
const (
	GoneRetracted = "retracted" // a moderator or its sender retracted it
	GoneExpired   = "expired"   // only in a review queue or a webhook replay: the room's retention has passed
	GoneWithheld  = "withheld"  // only its sender and moderators may read it
)

// PurgeAll is Message.purge of the notice that a room was cleared or deleted: the earlier messages of all
// users are gone. It is not a valid user id.
const PurgeAll = "*"

// RecordMark is a record's mark. It is zero for a plain message.
type RecordMark struct {
	Retracts uint64 // the seq of the earlier message that this one retracts
	Gone     string // why the message has no content; empty if it has content
	Shadow   bool   // visible only to its sender and moderators
	// Purge is the user whose earlier messages are all retracted by this one. Retracts is
	// then the seq of one of them, or the message's own seq, so that readers that do not
	// know Purge do not mistake the reason for an ordinary message.
	Purge string
	// Moderator is set if the sender was a moderator or an owner. A shadow message never has this mark.
	Moderator bool
	// Reserved is set if only back ends may send this kind of message, such as a paid one. A shadow message never
	// has this mark.
	Reserved bool
	// Cleared is set with PurgeAll if the room was cleared, and not deleted.
	Cleared bool
}

func (m *RecordMark) size() int {
	n := numberLen(m.Retracts) + fieldLen(len(m.Gone)) + fieldLen(len(m.Purge))
	if m.Reserved {
		n += flagSize
	}
	if m.Shadow {
		n += flagSize
	}
	if m.Moderator {
		n += flagSize
	}
	if m.Cleared {
		n += len(clearedField)
	}
	return n
}

func (m *RecordMark) append(dst []byte) []byte {
	dst = appendNumber(dst, retractsTag, m.Retracts)
	dst = appendField(dst, goneTag, m.Gone)
	if m.Reserved {
		dst = append(dst, reservedTag, 1)
	}
	if m.Shadow {
		dst = append(dst, shadowTag, 1)
	}
	dst = appendField(dst, purgeTag, m.Purge)
	if m.Moderator {
		dst = append(dst, moderatorTag, 1)
	}
	if m.Cleared {
		dst = append(dst, clearedField...)
	}
	return dst
}

// consumeMark reads the mark from b, which is a message without its seq and time. It also returns what follows the mark:
// the sender attributes and the body. ok is false if the mark is damaged.
func consumeMark(b []byte) (mark RecordMark, afterMark []byte, ok bool) {
	if len(b) > 0 && b[0] == retractsTag {
		v, n := binary.Uvarint(b[1:])
		if n <= 0 {
			return RecordMark{}, b, false
		}
		mark.Retracts = v
		b = b[1+n:]
	}

	if len(b) > 0 && b[0] == goneTag {
		text, rest, ok := consumeText(b)
		if !ok {
			return RecordMark{}, b, false
		}
		mark.Gone = goneText(text)
		b = rest
	}

	mark.Reserved, b = consumeFlag(b, reservedTag)
	mark.Shadow, b = consumeFlag(b, shadowTag)
	if len(b) > 0 && b[0] == purgeTag {
		text, rest, ok := consumeText(b)
		if !ok {
			return RecordMark{}, b, false
		}
		mark.Purge = string(text)
		b = rest
	}
	mark.Moderator, b = consumeFlag(b, moderatorTag)
	b, mark.Cleared = bytes.CutPrefix(b, []byte(clearedField))

	// A mark field that is still unread is damaged, repeated or out of order. Reject it, because encoding the record again
	// could change its meaning.
	leftoverMarkField := len(b) > 0 && (b[0] == retractsTag || b[0] == goneTag || b[0] == reservedTag || b[0] == shadowTag || b[0] == purgeTag || b[0] == moderatorTag)
	return mark, b, !leftoverMarkField
}

// consumeFlag reads the bool field with this tag, if b begins with it. If the field is missing or damaged,
// it returns false and all of b.
func consumeFlag(b []byte, tag byte) (set bool, rest []byte) {
	if len(b) == 0 || b[0] != tag {
		return false, b
	}
	v, n := binary.Uvarint(b[1:])
	if n <= 0 {
		return false, b
	}
	return v != 0, b[1+n:]
}

// consumeText splits the text field with which b begins from the rest.
func consumeText(b []byte) (text, rest []byte, ok bool) {
	size, n := binary.Uvarint(b[1:])
	if n <= 0 || size > uint64(len(b)-1-n) {
		return nil, b, false
	}
	end := 1 + n + int(size)
	return b[1+n : end], b[end:], true
}

// goneText returns b as a string, without an allocation for the known values.
func goneText(b []byte) string {
	switch {
	case string(b) == GoneRetracted:
		return GoneRetracted
	case string(b) == GoneWithheld:
		return GoneWithheld
	}
	return string(b)
}

// AppendMarkedRecord encodes a message with its mark, and appends the record to dst.
func AppendMarkedRecord(dst []byte, seq uint64, timeMS int64, mark RecordMark, body []byte) []byte {
	dst = appendRecordHeader(dst, seq, timeMS, mark.size()+len(body))
	return append(mark.append(dst), body...)
}

// RecordMarkOf reads the mark of a message that NextRecord returned, without parsing its
// body. ok is false if the message is damaged.
func RecordMarkOf(message []byte) (mark RecordMark, ok bool) {
	_, _, rest, ok := consumeSeqAndTime(message)
	if !ok {
		return RecordMark{}, false
	}
	mark, _, ok = consumeMark(rest)
	return mark, ok
}

// ForEachMarkedRecord calls visit for each record, with or without a mark, until visit returns false.
// It returns Corrupt at the first damaged record.
func ForEachMarkedRecord(records []byte, visit func(seq uint64, mark RecordMark, record []byte) bool) error {
	for len(records) > 0 {
		record, message, rest, ok := NextRecord(records)
		if !ok {
			return errDamaged
		}
		seq, _, afterTime, ok := consumeSeqAndTime(message)
		if !ok {
			return errDamaged
		}
		mark, _, ok := consumeMark(afterTime)
		if !ok {
			return errDamaged
		}
		if !visit(seq, mark, record) {
			return nil
		}
		records = rest
	}
	return nil
}

// AppendTombstone appends the tombstone of a retracted record: its seq, time, sender and
// name. record includes tag and length. The tombstone of a shadow message is a shadow
// message too, so that it stays hidden from other users. If the record is damaged it
// returns Corrupt and dst unchanged.
func AppendTombstone(dst, record []byte) ([]byte, error) {
	return appendTombstone(dst, record, true, nil)
}

// AppendPurged is AppendTombstone for a message of a user whose messages were all
// retracted. It leaves out the sender's name as well: that is the user's own text.
func AppendPurged(dst, record []byte) ([]byte, error) {
	return appendTombstone(dst, record, false, nil)
}

// appendTombstone appends the tombstone of a record, with the sender's name if keepName is set.
// extraFields are already encoded, and become the end of the tombstone.
func appendTombstone(dst, record []byte, keepName bool, extraFields []byte) ([]byte, error) {
	r, ok := openRecord(record)
	var fields bodyFields
	if !ok || !parseBody(r.body, &fields) {
		return dst, errDamaged
	}

	if !keepName {
		fields[nameField] = nil
	}
	r.mark.Gone = GoneRetracted

	dst = appendRecordHeader(dst, r.seq, r.timeMS, r.mark.size()+fieldLen(len(fields[senderField]))+fieldLen(len(fields[nameField]))+len(extraFields))
	dst = r.mark.append(dst)
	dst = appendField(dst, senderTag, fields[senderField])
	return append(appendField(dst, nameTag, fields[nameField]), extraFields...), nil
}

// AppendWithheld appends a replacement for users who may not read a record: only its seq
// and time. If the record is damaged it returns Corrupt and dst unchanged.
func AppendWithheld(dst, record []byte) ([]byte, error) {
	r, ok := openRecord(record)
	if !ok {
		return dst, errDamaged
	}
	return AppendMarkedRecord(dst, r.seq, r.timeMS, RecordMark{Gone: GoneWithheld}, nil), nil
}

// AppendUnmarked appends a shadow message as its sender receives it: without the shadow
// flag. If the record is damaged it returns Corrupt and dst unchanged.
func AppendUnmarked(dst, record []byte) ([]byte, error) {
	r, ok := openRecord(record)
	if !ok {
		return dst, errDamaged
	}
	r.mark.Shadow = false
	return AppendMarkedRecord(dst, r.seq, r.timeMS, r.mark, r.rest), nil
}

// opened contains the parts of a record.
type opened struct {
	seq    uint64
	timeMS int64
	mark   RecordMark
	body   []byte
	rest   []byte // everything after the mark: the sender attributes and the body
}

// openRecord splits one whole record into its parts.
func openRecord(record []byte) (r opened, ok bool) {
	_, message, rest, ok := NextRecord(record)
	if !ok || len(rest) > 0 {
		return opened{}, false
	}
	seq, timeMS, afterTime, ok := consumeSeqAndTime(message)
	if !ok {
		return opened{}, false
	}
	mark, rest, ok := consumeMark(afterTime)
	_, _, body, tokenFieldsOK := consumeSenderAttributes(rest)
	return opened{seq, timeMS, mark, body, rest}, ok && tokenFieldsOK
}

// PlainBody reports whether a body begins like the output of AppendBody. With any other
// beginning the finished record could not be read back correctly.
func PlainBody(body []byte) bool {
	if len(body) == 0 {
		return true
	}
	switch body[0] {
	case senderTag, nameTag, kindTag, textTag, dataTag:
		return true
	}
	return false
}
