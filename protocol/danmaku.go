package protocol

import (
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/wire"
)

// A track is a room whose messages are comments on a recorded video. Each has a wire.Danmaku: field 16 of
// barrage.v1.Message, at the end of its body. So the position is a part of what a retry must repeat.

// How a comment moves: Danmaku.mode.
const (
	ModeScroll = "scroll"
	ModeTop    = "top"
	ModeBottom = "bottom"
)

// What an empty field of a Danmaku stands for.
const (
	DefaultColor = "#ffffff"
	DefaultSize  = 25
)

// Limits of tracks.
const (
	// MaxPosition bounds a comment's position. Recordings of marathon streams stay below it.
	MaxPosition = 48 * time.Hour
	// MinSize and MaxSize bound the size of a comment's font, in pixels. Players offer 18 to 36.
	MinSize, MaxSize = 12, 64
	// MaxComment bounds a comment's text, in bytes: over 300 characters in any script, which nobody can read in flight.
	MaxComment = 1000
	// MaxCommentID bounds the id of an imported comment, in bytes.
	MaxCommentID = 48
	// MaxSegment bounds the comments of one response.
	MaxSegment = 10_000
	// MaxCounts bounds the stretches whose comments are counted for one response.
	MaxCounts = 4096
	// MaxDanmaku bounds an encoded Danmaku with its tag and length, in bytes.
	MaxDanmaku = MaxCommentID + 48

	// maxWritten is the start of the year 3000, in Unix milliseconds. It catches times in microseconds.
	maxWritten = 32_503_680_000_000
)

const danmakuTag = "\x82\x01" // 16<<3 | 2

// Protobuf tags of the fields of a Danmaku: the field number, shifted left by 3, and the wire type.
const (
	danmakuPositionTag = 1 << 3
	danmakuModeTag     = 2<<3 | 2
	danmakuColorTag    = 3<<3 | 2
	danmakuSizeTag     = 4 << 3
	danmakuWrittenTag  = 5 << 3
	danmakuIDTag       = 6<<3 | 2
)

// CheckDanmaku checks the fields of a comment. An error is BadArgument.
func CheckDanmaku(d *wire.Danmaku) error {
	switch mode, size := d.GetMode(), d.GetSize(); {
	case int64(d.GetAtMs()) > MaxPosition.Milliseconds():
		return Errorf(BadArgument, "at_ms is %d; the limit is %d, which is %.0f hours", d.GetAtMs(), MaxPosition.Milliseconds(), MaxPosition.Hours())
	case mode != "" && mode != ModeScroll && mode != ModeTop && mode != ModeBottom:
		return Errorf(BadArgument, "mode %.20q: use scroll, top or bottom", mode)
	case d.GetColor() != "" && !isColor(d.GetColor()):
		return Errorf(BadArgument, "color %.20q: use the form #rrggbb", d.GetColor())
	case size != 0 && (size < MinSize || size > MaxSize):
		return Errorf(BadArgument, "size is %d; use %d to %d", size, MinSize, MaxSize)
	case d.GetWrittenMs() < 0 || d.GetWrittenMs() > maxWritten:
		return Errorf(BadArgument, "written_ms is %d; use the milliseconds since 1970", d.GetWrittenMs())
	case len(d.GetId()) > MaxCommentID || strings.ContainsFunc(d.GetId(), notInCommentID):
		return Errorf(BadArgument, `id %.60q: use up to %d ASCII letters, digits and "-_.:"`, d.GetId(), MaxCommentID)
	}
	return nil
}

func isColor(s string) bool {
	return len(s) == len(DefaultColor) && s[0] == '#' && strings.Trim(s[1:], "0123456789abcdefABCDEF") == ""
}

func notInCommentID(r rune) bool {
	return (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && !strings.ContainsRune("-_.:", r)
}

// AppendDanmaku appends the last field of a comment's body, and nothing for nil. Values that have the same meaning
// give the same bytes: defaults are left out, and the color is in lower case.
func AppendDanmaku(dst []byte, d *wire.Danmaku) []byte {
	if d == nil {
		return dst
	}

	b := make([]byte, 0, MaxDanmaku)
	b = appendNumber(b, danmakuPositionTag, uint64(d.AtMs))
	if d.Mode != ModeScroll {
		b = appendField(b, danmakuModeTag, d.Mode)
	}
	if color := strings.ToLower(d.Color); color != DefaultColor {
		b = appendField(b, danmakuColorTag, color)
	}
	if d.Size != DefaultSize {
		b = appendNumber(b, danmakuSizeTag, uint64(d.Size))
	}
	b = appendNumber(b, danmakuWrittenTag, uint64(d.WrittenMs))
	b = appendField(b, danmakuIDTag, d.Id)
	return protowire.AppendBytes(append(dst, danmakuTag...), b)
}

// danmakuField returns the encoded Danmaku of a body. ok is false if it has none.
func danmakuField(body []byte) (encoded []byte, ok bool) {
	body = afterTexts(body)
	if len(body) <= len(danmakuTag) || string(body[:len(danmakuTag)]) != danmakuTag {
		return nil, false
	}

	// consumeText skips a tag of one byte, and this tag has two.
	encoded, _, ok = consumeText(body[1:])
	return encoded, ok
}

// DanmakuOf decodes the Danmaku of a body, or what AppendDanmaku has made. It returns nil if there is none.
func DanmakuOf(body []byte) *wire.Danmaku {
	encoded, ok := danmakuField(body)
	if !ok {
		return nil
	}
	d := &wire.Danmaku{}
	if proto.Unmarshal(encoded, d) != nil {
		return nil
	}
	return d
}

// A Place is what a track's index knows about a comment.
type Place struct {
	AtMS uint32
	ID   []byte // empty unless the comment was imported; a part of the body
}

// PlaceOf returns the position and the id of a comment. ok is false if the body has no Danmaku.
// Unlike DanmakuOf it allocates nothing, because core calls it for every message.
func PlaceOf(body []byte) (p Place, ok bool) {
	encoded, ok := danmakuField(body)
	if !ok {
		return p, false
	}

	eachField(encoded, func(tag byte, number uint64, bytes []byte) {
		switch tag {
		case danmakuPositionTag:
			p.AtMS = uint32(number)
		case danmakuIDTag:
			p.ID = bytes
		}
	})
	return p, true
}

// AppendErased appends what stays on disk of a retracted record: its tombstone, with the name if named is set, and its
// Place. If the record is damaged it returns Corrupt and dst unchanged.
func AppendErased(dst, record []byte, named bool) ([]byte, error) {
	var encodedPlace []byte
	body, _ := RecordBody(record)
	if p, ok := PlaceOf(body); ok {
		encodedPlace = AppendDanmaku(nil, &wire.Danmaku{AtMs: p.AtMS, Id: string(p.ID)})
	}
	return appendTombstone(dst, record, named, encodedPlace)
}

// appendDanmakuJSON appends the member for a body's Danmaku, after a comma.
func appendDanmakuJSON(dst, body []byte) []byte {
	if d := DanmakuOf(body); d != nil {
		return appendJSON(append(dst, `,"danmaku":`...), d.ProtoReflect())
	}
	return dst
}
