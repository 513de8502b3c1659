package protocol

import (
	"encoding/json"
	"strconv"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barrage-im/barrage/protocol/wire"
)

// decodePartially returns the readable parts of a well-formed frame with invalid content, which
// are enough to refuse its command: the id and, for a publish, its room and order. It
// returns nil if the frame has no valid id.
func decodePartially(enc Encoding, frame []byte) *wire.ClientFrame {
	var id, order uint64
	var room string
	var publish bool
	if enc == JSON {
		id, room, order, publish = decodeJSONPartially(frame)
	} else {
		id, room, order, publish = decodeProtoPartially(frame)
	}
	if id == 0 || enc == JSON && id > MaxSeq {
		return nil
	}

	f := &wire.ClientFrame{Id: id}
	if publish {
		f.Command = &wire.ClientFrame_Publish{Publish: &wire.Publish{Room: room, Order: order}}
	}
	return f
}

// decodeJSONPartially reads a frame that checkJSON found to be well formed. Fields that cannot be
// read stay zero.
func decodeJSONPartially(frame []byte) (id uint64, room string, order uint64, publish bool) {
	var top, command map[string]json.RawMessage // maps, because struct fields match names in any case
	_ = json.Unmarshal(frame, &top)
	id, _ = strconv.ParseUint(string(top["id"]), 10, 64)
	body, publish := top["publish"]
	if publish && json.Unmarshal(body, &command) == nil {
		_ = json.Unmarshal(command["room"], &room)
		order, _ = strconv.ParseUint(string(command["order"]), 10, 64)
	}
	return id, room, order, publish
}

// decodeProtoPartially reads a well-formed protobuf frame.
func decodeProtoPartially(frame []byte) (id uint64, room string, order uint64, publish bool) {
	var body []byte
	eachField(frame, func(tag byte, number uint64, bytes []byte) {
		switch tag {
		case idTag:
			id = number
		case publishTag:
			body = bytes
			publish = true
		}
	})

	eachField(body, func(tag byte, number uint64, bytes []byte) {
		switch {
		case tag == publishRoomTag && utf8.Valid(bytes):
			room = string(bytes)
		case tag == publishOrderTag:
			order = number
		}
	})
	return id, room, order, publish
}

// eachField calls do for each number and string of a message whose field number is below
// 16. It stops where the message cannot be read.
func eachField(message []byte, do func(tag byte, number uint64, bytes []byte)) {
	for len(message) > 0 {
		field, kind, n := protowire.ConsumeTag(message)
		if n < 0 {
			return
		}
		value := message[n:]
		size := protowire.ConsumeFieldValue(field, kind, value)
		if size < 0 {
			return
		}
		message = value[size:]
		if field >= 16 {
			continue
		}

		tag := byte(field)<<3 | byte(kind)
		switch kind {
		case protowire.VarintType:
			number, _ := protowire.ConsumeVarint(value)
			do(tag, number, nil)
		case protowire.BytesType:
			bytes, _ := protowire.ConsumeBytes(value)
			do(tag, 0, bytes)
		case protowire.Fixed32Type, protowire.Fixed64Type, protowire.StartGroupType, protowire.EndGroupType:
		}
	}
}
