package crowd

import (
	"bytes"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/lean"
)

// A Dialect is the part of a server's WebSocket protocol that the loads need.
type Dialect struct {
	path, subprotocol string
	op                byte // the WebSocket opcode of requests
	compress          bool
	stream            bool // a line may span WebSocket messages
	pipelines         bool // join may follow connect without waiting for its response

	pong     func(ping []byte) string
	connect  func(token, resume string) string
	join     func(room, epoch string, since uint64) string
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

// setupID is the highest id of the requests that connect and join. Later requests count from setupID + 1.
const setupID = 2

// Barrage is JSON with compression, as browsers use it.
var Barrage = &Dialect{
	path: "/v1/ws", subprotocol: "barrage.v1.json", op: lean.OpText, compress: true,
	pipelines: true,
	pong:      func(ping []byte) string { return fmt.Sprintf(`{"heartbeat_ack":{"seq":%d}}`, field(ping, "seq")) },
	connect: func(token, resume string) string {
		if resume != "" {
			resume = fmt.Sprintf(`,"resume":%q`, resume)
		}
		return fmt.Sprintf(`{"id":1,"connect":{"token":%q,"version":1,"heartbeat":{},"if_cut_off":"accept"%s}}`, token, resume)
	},
	join: func(room, epoch string, since uint64) string {
		position := ""
		if epoch != "" || since > 0 {
			position = fmt.Sprintf(`,"epoch":%q,"since":%d`, epoch, since)
		}
		return fmt.Sprintf(`{"id":2,"join":{"room":%q,"recent":%d,"samples":true%s}}`, room, defaultRecent, position)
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
	path: "/connection/websocket", op: lean.OpText,
	pong:    func([]byte) string { return "{}" },
	connect: func(token, _ string) string { return fmt.Sprintf(`{"id":1,"connect":{"token":%q}}`, token) },
	join:    func(room, _ string, _ uint64) string { return fmt.Sprintf(`{"id":2,"subscribe":{"channel":%q}}`, room) },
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
	path: "/", op: lean.OpBinary, stream: true,
	pong:    func([]byte) string { return "PONG\r\n" },
	connect: func(_, _ string) string { return `CONNECT {"verbose":true,"pedantic":false,"protocol":1}` + "\r\n" },
	join:    func(room, _ string, _ uint64) string { return "SUB " + room + " 1\r\n" },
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

func contains(line []byte, text string) bool { return bytes.Contains(line, []byte(text)) }

// textField returns the value of the first JSON string with this name. It must have no escapes.
func textField(line []byte, name string) []byte {
	_, rest, _ := bytes.Cut(line, []byte(`"`+name+`":"`))
	value, _, _ := bytes.Cut(rest, []byte(`"`))
	return value
}

// field returns the value of the first numeric JSON field with this name, or 0. With a real
// decoder, the generator would need more CPU time than the server that it measures.
func field(line []byte, name string) uint64 {
	_, rest, _ := bytes.Cut(line, []byte(`"`+name+`":`))
	return leadingNumber(rest)
}

func leadingNumber(text []byte) (n uint64) {
	for _, digit := range text {
		if digit < '0' || digit > '9' {
			break
		}
		n = 10*n + uint64(digit-'0')
	}
	return n
}

func milliseconds(line []byte, name string) time.Duration {
	return time.Duration(field(line, name)) * time.Millisecond
}
