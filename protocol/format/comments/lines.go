package comments

import (
	"bytes"
	"cmp"
	"encoding/json"
	"unicode/utf8"
)

// positionMember tells our JSON Lines from other JSON.
const positionMember = `"at_ms"`

// linesFormat reads JSON Lines.
// A line is like {"at_ms":12500,"text":"hello","user":"ann"}.
type linesFormat struct {
	midLine     bool // the last piece did not end its line
	truncated   bool // the last line is incomplete, or is the error with which an export ended
	sawPosition bool // at least one line had a position in the video
}

// A line is a Comment, or a message of a track as the export of a room has it.
type line struct {
	place
	Text scalar `json:"text"`
	User scalar `json:"user"`
	Name scalar `json:"name"`

	Seq     scalar `json:"seq"`
	TimeMS  scalar `json:"time_ms"`
	Sender  scalar `json:"sender"`
	Danmaku *place `json:"danmaku"`

	Error scalar `json:"error"`
}

type place struct {
	AtMS      scalar `json:"at_ms"`
	Mode      scalar `json:"mode"`
	Color     scalar `json:"color"`
	Size      scalar `json:"size"`
	WrittenMS scalar `json:"written_ms"`
	ID        scalar `json:"id"`
}

// A scalar is a string, or a number with all its digits. Programs write ids and times as either.
type scalar string

// UnmarshalJSON implements json.Unmarshaler.
func (s *scalar) UnmarshalJSON(value []byte) error {
	switch first := value[0]; {
	case first == '"' && bytes.IndexByte(value, '\\') < 0:
		*s = scalar(value[1 : len(value)-1])
	case first == '-' || first >= '0' && first <= '9':
		*s = scalar(value)
	default:
		return json.Unmarshal(value, (*string)(s))
	}
	return nil
}

func (f *linesFormat) complete() bool { return !f.truncated }

func (*linesFormat) split(data []byte, final bool) int {
	n := bytes.IndexByte(data, '\n') + 1
	if n == 0 && final {
		return len(data)
	}
	return n
}

func (f *linesFormat) read(piece []byte) (e entry, ok bool) {
	continuesLine := f.midLine
	f.sawPosition = f.sawPosition || bytes.Contains(piece, []byte(positionMember))
	f.midLine = piece[len(piece)-1] != '\n'

	// Concatenated files may have a byte order mark at the start of any line.
	text := bytes.TrimSpace(bytes.TrimPrefix(piece, []byte("\ufeff")))
	switch {
	case continuesLine || len(text) == 0:
		return e, false
	case f.midLine && len(piece) >= MaxEntry:
		return entry{skip: hugeEntry}, true
	case !utf8.Valid(text):
		text = e.repair(text)
		if e.skip != nil {
			return e, true
		}
	}

	// Decode strictly first, in order to notice unknown members.
	var l line
	strict := json.NewDecoder(bytes.NewReader(text))
	strict.DisallowUnknownFields()
	if strict.Decode(&l) != nil || strict.InputOffset() != int64(len(text)) {
		if json.Unmarshal(text, &l) != nil {
			f.truncated = f.truncated || f.midLine
			return entry{skip: malformed}, true
		}
		e.noteChange(unknownMember)
	}

	// An export that fails ends with a line that has the error.
	if l.Error != "" && l.Text == "" {
		f.truncated = true
		return e, false
	}

	// A room's export nests these fields in "danmaku". A Comment has them at the top level.
	p := cmp.Or(l.Danmaku, &l.place)
	e.position = string(p.AtMS)
	e.unitMS = 1
	e.mode = string(p.Mode)
	e.size = string(p.Size)
	e.color = string(p.Color)
	f.sawPosition = f.sawPosition || e.position != "" // the member's name may have another case
	if e.mode == "1" || e.mode == "2" {
		e.noteChange(numericMode)
	}
	e.date = string(cmp.Or(p.WrittenMS, l.TimeMS))
	e.id = string(cmp.Or(p.ID, l.Seq))
	e.user = string(cmp.Or(l.User, l.Sender))
	e.name = string(l.Name)
	e.text = string(l.Text)
	return e, true
}
