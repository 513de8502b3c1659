package protocol

import (
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/wire"
)

// maxDepth bounds how deep a frame nests. The schema needs four levels (frame,
// joined, messages, message); the rest is space for fields of later versions.
const maxDepth = 16

var (
	unmarshal     = proto.UnmarshalOptions{DiscardUnknown: true, RecursionLimit: maxDepth}
	unmarshalJSON = protojson.UnmarshalOptions{DiscardUnknown: true, RecursionLimit: maxDepth}
)

// DecodeClient reads a frame from a client, without its length or newline. An error is
// TooLarge, Malformed, or Unsupported for a command of a later version. If a frame is
// returned together with the error, only this command is invalid: the frame contains the
// command's id and, for a publish, its room and order. If no frame is returned, nothing
// that was received can be trusted. Unknown fields are ignored.
func DecodeClient(enc Encoding, frame []byte) (*wire.ClientFrame, error) {
	if len(frame) > MaxClientFrame {
		return nil, Errorf(TooLarge, "a frame of %d bytes; the limit is %d", len(frame), MaxClientFrame)
	}

	// Check the frame and one level below it. That is safe, because every field of ClientFrame but the id is a message.
	if enc == Proto && !noGroups(frame, 1) {
		return nil, Errorf(Malformed, "not a protobuf message")
	}

	f := new(wire.ClientFrame)
	if wellFormed, err := decode(enc, frame, f); err != nil {
		if wellFormed {
			return decodePartially(enc, frame), err
		}
		return nil, err
	}

	switch f.Command.(type) {
	case nil:
		return f, Errorf(Unsupported, "this server does not support the command")
	case *wire.ClientFrame_HeartbeatAck: // it gets no reply, so it needs no id
		return f, nil
	}

	if enc == JSON && f.Id > MaxSeq {
		return nil, Errorf(Malformed, "an id must not be larger than 2^53-1")
	}
	if f.Id == 0 {
		return nil, Errorf(Malformed, "a command must have an id other than 0")
	}
	return f, nil
}

// DecodeServer reads a frame from the server, without its length or newline. If the
// frame's body is of a later version, Body is nil: ignore the frame.
func DecodeServer(enc Encoding, frame []byte) (*wire.ServerFrame, error) {
	if len(frame) > MaxServerFrame {
		return nil, Errorf(TooLarge, "a frame of %d bytes; the limit is %d", len(frame), MaxServerFrame)
	}
	f := new(wire.ServerFrame)
	if _, err := decode(enc, frame, f); err != nil {
		return nil, err
	}
	return f, nil
}

// decode reads a frame. wellFormed reports that the frame's syntax is valid, even if its content
// is invalid.
func decode(enc Encoding, frame []byte, m proto.Message) (wellFormed bool, err error) {
	if enc == JSON {
		if wellFormed, err := checkJSON(frame); err != nil {
			return wellFormed, err
		}
		if err := unmarshalJSON.Unmarshal(frame, m); err != nil {
			return true, Errorf(Malformed, "the JSON object does not fit the schema")
		}
		return true, nil
	}

	if err := unmarshal.Unmarshal(frame, m); err != nil {
		return true, Errorf(Malformed, "the protobuf message does not fit the schema")
	}
	return true, nil
}

// noGroups checks a message and its nested messages, down to the given number of levels.
// It refuses groups, a feature that protobuf has dropped, because unknown groups could
// nest to any depth.
func noGroups(b []byte, levels int) bool {
	for len(b) > 0 {
		num, kind, n := protowire.ConsumeTag(b)
		if n < 0 || kind == protowire.StartGroupType || kind == protowire.EndGroupType {
			return false
		}
		b = b[n:]

		n = protowire.ConsumeFieldValue(num, kind, b)
		if n < 0 {
			return false
		}
		if levels > 0 && kind == protowire.BytesType {
			inner, _ := protowire.ConsumeBytes(b)
			if !noGroups(inner, levels-1) {
				return false
			}
		}
		b = b[n:]
	}
	return true
}
