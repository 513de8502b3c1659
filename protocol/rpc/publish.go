package rpc

import (
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barrage-im/barrage/protocol"
)

// Publish is the one command with a codec of its own: every message passes through it on an edge and on each replica,
// and generated code would allocate five times for it. command.proto remains the definition.

// Field numbers of Publish. Each of their tags is one byte.
const (
	publishRoom = iota + 1
	publishUser
	publishKey
	publishBody
	publishDeadline
	publishRank
	publishVerdict
	publishRules
	publishOrigin
	publishService
	publishSenderAttributes
	publishSettings
	publishReserved
	publishOvertakes
	publishUserIsService

	commandPublish = 2 // the field of Command
	tagSize        = 1

	// The tags of fields 16 and 17 take two bytes. They differ only in the first.
	senderTag     = "\x80\x01"
	replyEpochTag = "\x88\x01"
)

// Values of Publish.verdict: what the edge's filter has decided. Messages with a stronger verdict do not reach core.
const (
	VerdictPass = iota
	VerdictFlag
	VerdictMask
	VerdictShadow // only the sender and moderators see the message
	// VerdictRefused marks a message that the edge refuses unless it is a retry of a stored one. It is sent without its
	// text, only to look up its key. Core responds as for a retry, or with NotFound and, from level 6 on, the sender's sanction.
	VerdictRefused
	// VerdictNoSpace marks a message whose body the shard's leader has removed, because its disk is nearly full.
	// Core responds as for a retry if the key is already stored, and otherwise with DiskFull.
	VerdictNoSpace
)

// UserInRoom returns a key for a user in a room. It is not the name of any room.
func UserInRoom(room, user string) string { return room + "\x00" + user }

// PublishContent is a message as an edge passes it to EncodePublish.
type PublishContent struct {
	User, Name            string
	Key, Kind, Text, Data []byte
	Danmaku               []byte // from protocol.AppendDanmaku
	ReplyTo               uint64 // the seq of the message that it answers; 0: none
	ReplyEpoch            uint64 // the epoch of that message; 0: any

	Rank    uint32 // of the user in the room: see Rank
	Verdict uint32 // VerdictPass to VerdictRefused
	Rules   uint64 // version of the rules that gave the verdict; 0: none
	Origin  uint64 // protocol.BodyHash of the body as the client sent it; 0: the body was not changed
	Service bool   // slow mode does not apply

	Facts    []byte // the sender attributes, from protocol.AppendFacts
	Settings uint64 // digest of the room's settings by which the message was evaluated
	Reserved bool   // the room's policy reserves its kind

	Overtakes Priority // the lowest priority of this message and its sender's unanswered ones; see HoldKey
	Sender    uint64   // see SenderInRoom; 0: none

	UserIsService bool // the author is a service, and not a user for whom it speaks
}

// AppendBody appends the message's body.
func (m *PublishContent) AppendBody(dst []byte) []byte {
	dst = protocol.AppendBody(dst, m.User, m.Name, m.Kind, m.Text, m.Data)
	dst = append(dst, m.Danmaku...)
	return protocol.AppendReplyTo(dst, m.ReplyTo)
}

// EncodePublish returns an encoded Command with a Publish, in one allocation. A deadline of 0 means none.
func EncodePublish(room string, deadlineMS int64, m *PublishContent) []byte {
	bodySize := protocol.BodySize(m.User, m.Name, m.Kind, m.Text, m.Data) + len(m.Danmaku) + protocol.ReplyToSize(m.ReplyTo)
	size := protowire.SizeBytes(len(room)) + protowire.SizeBytes(len(m.User)) + protowire.SizeBytes(len(m.Key)) +
		protowire.SizeBytes(bodySize) + 4*tagSize
	size += sizeNumber(uint64(deadlineMS)) + sizeNumber(uint64(m.Rank)) + sizeNumber(uint64(m.Verdict)) + sizeNumber(m.Rules) + sizeNumber(m.Origin)
	service := numberOf(m.Service)
	reserved := numberOf(m.Reserved)
	overtakes := uint64(m.Overtakes)
	size += sizeNumber(service) + sizeNumber(m.Settings) + sizeNumber(reserved) + sizeNumber(overtakes) + sizeNumber(numberOf(m.UserIsService))
	if len(m.Facts) > 0 {
		size += tagSize + protowire.SizeBytes(len(m.Facts))
	}
	if m.Sender != 0 {
		size += len(senderTag) + protowire.SizeVarint(m.Sender)
	}
	if m.ReplyEpoch != 0 {
		size += len(replyEpochTag) + protowire.SizeVarint(m.ReplyEpoch)
	}

	b := make([]byte, 0, tagSize+protowire.SizeBytes(size))
	b = protowire.AppendVarint(append(b, commandPublish<<3|bytesType), uint64(size))
	b = protowire.AppendString(append(b, publishRoom<<3|bytesType), room)
	b = protowire.AppendString(append(b, publishUser<<3|bytesType), m.User)
	b = protowire.AppendBytes(append(b, publishKey<<3|bytesType), m.Key)
	b = protowire.AppendVarint(append(b, publishBody<<3|bytesType), uint64(bodySize))
	b = m.AppendBody(b)
	b = appendNumber(b, publishDeadline, uint64(deadlineMS))
	b = appendNumber(b, publishRank, uint64(m.Rank))
	b = appendNumber(b, publishVerdict, uint64(m.Verdict))
	b = appendNumber(b, publishRules, m.Rules)
	b = appendNumber(b, publishOrigin, m.Origin)
	b = appendNumber(b, publishService, service)
	if len(m.Facts) > 0 {
		b = protowire.AppendBytes(append(b, publishSenderAttributes<<3|bytesType), m.Facts)
	}
	b = appendNumber(b, publishSettings, m.Settings)
	b = appendNumber(b, publishReserved, reserved)
	b = appendNumber(b, publishOvertakes, overtakes)
	b = appendNumber(b, publishUserIsService, numberOf(m.UserIsService))
	if m.Sender != 0 {
		b = protowire.AppendVarint(append(b, senderTag...), m.Sender)
	}
	if m.ReplyEpoch != 0 {
		b = protowire.AppendVarint(append(b, replyEpochTag...), m.ReplyEpoch)
	}
	return b
}

func numberOf(flag bool) uint64 {
	if flag {
		return 1
	}
	return 0
}

// The wire types, as the low bits of a tag.
const (
	varintType = byte(protowire.VarintType)
	bytesType  = byte(protowire.BytesType)
)

func sizeNumber(v uint64) int {
	if v == 0 {
		return 0
	}
	return tagSize + protowire.SizeVarint(v)
}

func appendNumber(b []byte, field byte, v uint64) []byte {
	if v == 0 {
		return b
	}
	return protowire.AppendVarint(append(b, field<<3|varintType), v)
}

// A PublishView is a decoded Publish. Its slices refer to the encoded bytes.
type PublishView struct {
	Room, User, Key, Body []byte
	DeadlineMS            int64
	Rank, Verdict         uint64
	Rules, Origin         uint64
	Service, Reserved     bool
	Facts                 []byte
	Settings              uint64
	Overtakes             uint64
	UserIsService         bool
	Sender                uint64
	ReplyEpoch            uint64
}

// Decode reads an encoded Publish, without the Command around it, and allocates nothing. It returns false if a field is
// unknown or truncated. It does not check the values.
func (p *PublishView) Decode(b []byte) bool {
	*p = PublishView{}
	for len(b) > 0 {
		// Each field begins with a tag and a varint v, which is its value or, for bytes, their length.
		tag := b[0]
		if tag == senderTag[0] || tag == replyEpochTag[0] {
			if len(b) < len(senderTag) || b[1] != senderTag[1] {
				return false
			}
			b = b[1:]
		}
		v, n := binary.Uvarint(b[1:])
		if n <= 0 {
			return false
		}
		b = b[1+n:]

		var field []byte
		if tag&7 == bytesType {
			if v > uint64(len(b)) {
				return false
			}
			field = b[:v]
			b = b[v:]
		}

		switch tag {
		case publishRoom<<3 | bytesType:
			p.Room = field
		case publishUser<<3 | bytesType:
			p.User = field
		case publishKey<<3 | bytesType:
			p.Key = field
		case publishBody<<3 | bytesType:
			p.Body = field
		case publishDeadline<<3 | varintType:
			p.DeadlineMS = int64(v)
		case publishRank<<3 | varintType:
			p.Rank = v
		case publishVerdict<<3 | varintType:
			p.Verdict = v
		case publishRules<<3 | varintType:
			p.Rules = v
		case publishOrigin<<3 | varintType:
			p.Origin = v
		case publishService<<3 | varintType:
			p.Service = v != 0
		case publishSenderAttributes<<3 | bytesType:
			p.Facts = field
		case publishSettings<<3 | varintType:
			p.Settings = v
		case publishReserved<<3 | varintType:
			p.Reserved = v != 0
		case publishOvertakes<<3 | varintType:
			p.Overtakes = v
		case publishUserIsService<<3 | varintType:
			p.UserIsService = v != 0
		case senderTag[0]:
			p.Sender = v
		case replyEpochTag[0]:
			p.ReplyEpoch = v
		default:
			return false
		}
	}
	return true
}
