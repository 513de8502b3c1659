package crowd

import (
	"bytes"
	"fmt"
	"strconv"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/lean"
)

// A Dialect is the part of a server's WebSocket protocol that the loads need.
type Dialect struct {
	path, subprotocol string
	op                byte // the WebSocket opcode of requests
	compress          bool
	stream            bool // a line may span WebSocket messages
	pong              string

	connect  func(token string) string
	join     func(View) string
	publish  func(dst []byte, id uint64, room string, text []byte) []byte
	classify func(line []byte) kind
}

// A kind is the type of a line from a server.
type kind int

const (
	other    kind = iota
	accepted      // a request has succeeded
	rejected      // a request has failed
	delivery
	gap
	ping
	closing
)

// setupID is the id of the requests that connect and join. They are sent one at a time. Later
// requests count from setupID + 1.
const setupID = 1

// Barrage is JSON with compression, as browsers use it.
var Barrage = &Dialect{
	path: "/v1/ws", subprotocol: "barrage.v1.json", op: lean.OpText, compress: true, pong: `{"heartbeat_ack":{}}`,
	connect: func(token string) string { return fmt.Sprintf(`{"id":1,"connect":{"token":%q}}`, token) },
	join: func(v View) string {
		if v.Since > 0 {
			return fmt.Sprintf(`{"id":1,"join":{"room":%q,"since":%d}}`, v.Room, v.Since)
		}
		return fmt.Sprintf(`{"id":1,"join":{"room":%q,"samples":%t}}`, v.Room, v.Samples)
	},
	publish: func(dst []byte, id uint64, room string, text []byte) []byte {
		return fmt.Appendf(dst, `{"id":%d,"publish":{"room":"%s","key":"%d","text":"%s"}}`, id, room, id, text)
	},
	classify: func(line []byte) kind {
		switch {
		case hasPrefix(line, `{"batch"`):
			return delivery
		case hasPrefix(line, `{"gap"`):
			return gap
		case hasPrefix(line, `{"heartbeat"`):
			return ping
		case hasPrefix(line, `{"close"`):
			return closing
		}
		return classifyResponse(line)
	},
}

// Centrifuge is the JSON protocol of centrifuge.
var Centrifuge = &Dialect{
	path: "/connection/websocket", op: lean.OpText, pong: "{}",
	connect: Barrage.connect,
	join:    func(v View) string { return fmt.Sprintf(`{"id":1,"subscribe":{"channel":%q}}`, v.Room) },
	publish: func(dst []byte, id uint64, room string, text []byte) []byte {
		return fmt.Appendf(dst, `{"id":%d,"publish":{"channel":"%s","data":"%s"}}`, id, room, text)
	},
	classify: func(line []byte) kind {
		switch {
		case hasPrefix(line, `{"push"`):
			return delivery
		case hasPrefix(line, "{}"):
			return ping
		}
		return classifyResponse(line)
	},
}

// NATS is core NATS in verbose mode, in which the server confirms each command, in order.
var NATS = &Dialect{
	path: "/", op: lean.OpBinary, stream: true, pong: "PONG\r\n",
	connect: func(string) string { return `CONNECT {"verbose":true,"pedantic":false,"protocol":1}` + "\r\n" },
	join:    func(v View) string { return "SUB " + v.Room + " 1\r\n" },
	publish: func(dst []byte, _ uint64, room string, text []byte) []byte {
		return fmt.Appendf(dst, "PUB %s %d\r\n%s\r\n", room, len(text), text)
	},
	classify: func(line []byte) kind {
		switch {
		case hasPrefix(line, "+OK"):
			return accepted
		case hasPrefix(line, "~"): // a payload has a line of its own, and begins with the ledger's marker
			return delivery
		case hasPrefix(line, "PING"):
			return ping
		case hasPrefix(line, "-ERR"):
			return closing
		}
		return other
	},
}

func classifyResponse(line []byte) kind {
	if !hasPrefix(line, `{"id":`) {
		return other
	}
	if _, rest, _ := bytes.Cut(line, []byte(",")); hasPrefix(rest, `"error"`) {
		return rejected
	}
	return accepted
}

func hasPrefix(line []byte, prefix string) bool { return bytes.HasPrefix(line, []byte(prefix)) }

// field returns the value of the first numeric JSON field with this name, or 0. With a real
// decoder, the generator would need more CPU time than the server that it measures.
func field(line []byte, name string) uint64 {
	_, rest, _ := bytes.Cut(line, []byte(`"`+name+`":`))
	return leadingNumber(rest)
}

func leadingNumber(text []byte) uint64 {
	digits := len(text) - len(bytes.TrimLeft(text, "0123456789"))
	n, _ := strconv.ParseUint(string(text[:digits]), 10, 64) // 0 if there is none
	return n
}

func milliseconds(line []byte, name string) time.Duration {
	return time.Duration(field(line, name)) * time.Millisecond
}
