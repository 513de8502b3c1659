// Package comments reads and writes files with the comments of a video: Bilibili's XML, and JSON Lines.
// It also reads DPlayer's JSON, and dumps of its server. It knows nothing about rooms or rights.
package comments

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"

	"github.com/barrage-im/barrage/protocol/wire"
)

// Limits of imports.
const (
	// MaxFile bounds a file, in bytes, also after it is unpacked. The export of a track at the highest quota is
	// about 1 GiB.
	MaxFile = 2 << 30
	// MaxEntry bounds one element or line of a file, in bytes. Recorders add a few KiB of attributes to a comment.
	MaxEntry = 256 << 10
	// MaxBatch bounds the comments of one request to the server API.
	MaxBatch = 1000
	// MinWrittenMS is a day in 1973, in Unix milliseconds. A smaller number is taken to be in seconds.
	MinWrittenMS = 100_000_000_000
)

// A Comment is one entry of a file. As JSON it is a line of JSON Lines; its tags are those of package rest.
type Comment struct {
	AtMS      uint32 `json:"at_ms" doc:"position in the video"`
	Text      string `json:"text"`
	Mode      string `json:"mode,omitempty" enum:"comment_mode" doc:"without it: scroll"`
	Color     string `json:"color,omitempty" doc:"#rrggbb; without it: white"`
	Size      uint32 `json:"size,omitempty" doc:"of the font, 12 to 64 pixels; without it: 25"`
	User      string `json:"user" doc:"id of the author"`
	Name      string `json:"name,omitempty" doc:"display name of the author"`
	WrittenMS int64  `json:"written_ms,omitempty" doc:"when the comment was written, in Unix milliseconds; without it: now"`
	ID        string `json:"id,omitempty" doc:"what its source calls it; without it, an id is derived from the content"`
}

// Of converts a message of a track. One that was not imported has its seq as id, and its time as date.
func Of(m *wire.Message) Comment {
	d := m.GetDanmaku()
	c := Comment{
		AtMS: d.GetAtMs(), Text: m.GetText(), Mode: d.GetMode(), Color: d.GetColor(), Size: d.GetSize(),
		User: m.GetSender(), Name: m.GetName(), WrittenMS: cmp.Or(d.GetWrittenMs(), m.GetTimeMs()), ID: d.GetId(),
	}
	if c.ID == "" {
		c.ID = strconv.FormatUint(m.GetSeq(), 10)
	}
	return c
}

// Identify derives an id from a comment's content, unless it has one. Programs that record live chat write "0" for none.
// The result must never change, or an import that is repeated after an upgrade would double comments.
func (c *Comment) Identify() {
	if c.ID == "" || c.ID == "0" {
		c.ID = digest(fmt.Sprintf("%d %s", c.WrittenMS, c.Text)) // a track tells comments apart by position and user too
	}
}

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

// Danmaku returns the fields that place a comment in a track.
func (c *Comment) Danmaku() *wire.Danmaku {
	return &wire.Danmaku{AtMs: c.AtMS, Mode: c.Mode, Color: c.Color, Size: c.Size, WrittenMs: c.WrittenMS, Id: c.ID}
}
