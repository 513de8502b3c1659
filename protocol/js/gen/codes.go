package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
)

// codes is the table of codes that a client may see, and the type of their names.
func codes() string {
	var b strings.Builder
	b.WriteString(header("protocol/codes.go"))
	b.WriteString("export const codes = {\n")
	for _, c := range protocol.Codes() {
		fmt.Fprintf(&b, "  %d: %q,\n", uint32(c), c.Name())
	}
	b.WriteString("} as const;\n\nexport type Code = (typeof codes)[keyof typeof codes];\n")
	return b.String()
}

// limits returns the source of limits.ts: the protocol's limits as constants. The bundler
// drops those that the SDK does not use.
func limits() string {
	var b strings.Builder
	b.WriteString(header("protocol/limits.go"))
	for _, l := range []struct {
		name, unit string
		value      int64
	}{
		{"maxClientFrame", "bytes of a WebSocket message from a client, all its frames together", protocol.MaxClientFrame},
		{"maxMessage", "bytes of text and data", protocol.MaxMessage},
		{"maxToken", "bytes", protocol.MaxToken},
		{"maxRoomName", "bytes", protocol.MaxRoomName},
		{"maxKey", "characters", protocol.MaxKey},
		{"maxKind", "characters", protocol.MaxKind},
		{"maxHistory", "messages of a page", protocol.MaxHistory},
		{"maxRecent", "messages that a join may ask for", protocol.MaxRecent},
		{"maxMembers", "members of a page", protocol.MaxMembers},
		{"maxRooms", "rooms of a connection", protocol.MaxRooms},
		{"maxOutstanding", "unanswered publishes of a connection", protocol.MaxOutstanding},
		{"maxReason", "bytes", protocol.MaxReason},
		{"maxReactionCount", "reactions of one command", protocol.MaxReactionCount},
		{"maxPosition", "milliseconds from the start of a video", ms(protocol.MaxPosition)},
		{"maxSegment", "comments of a segment", protocol.MaxSegment},
		{"keyWindow", "milliseconds for which a key is remembered", ms(protocol.KeyWindow)},
		{"maxPublishTimeout", "milliseconds", ms(protocol.MaxPublishTimeout)},
		{"maxSanction", "milliseconds", ms(protocol.MaxSanction)},
		{"maxSlowMode", "milliseconds", ms(protocol.MaxSlowMode)},
	} {
		fmt.Fprintf(&b, "/** %s */\nexport const %s = %s;\n", l.unit, l.name, grouped(l.value))
	}
	return b.String()
}

func ms(d time.Duration) int64 { return d.Milliseconds() }

// grouped formats n as a TypeScript number with underscores between thousands: 65_536.
func grouped(n int64) string {
	s := fmt.Sprint(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "_" + s[i:]
	}
	return s
}
