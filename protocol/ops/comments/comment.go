// Package comments reads and writes files with the comments of a video: Bilibili's XML, and JSON Lines.
// It knows nothing about rooms or rights.
package comments

import (
	"cmp"
	"strconv"

	"github.com/barrage-im/barrage/protocol/wire"
)

// A Comment is one entry of a file. As JSON it is a line of JSON Lines; its tags are those of package rest.
type Comment struct {
	AtMS      uint32 `json:"at_ms" doc:"position in the video"`
	Text      string `json:"text"`
	Mode      string `json:"mode,omitempty" enum:"mode" doc:"without it: scroll"`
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
