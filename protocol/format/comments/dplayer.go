package comments

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"html"
	"io"
	"regexp"
	"strconv"
	"unicode/utf8"

	"github.com/barrage-im/barrage/protocol"
)

// dplayerFormat reads the responses of DPlayer's server (DPlayer-node), and what mongoexport makes of its database.
// Either may be one long line. After a damaged entry, it continues where the next one seems to begin.
// A response is like {"code":0,"data":[[12.5,0,16777215,"ann","hello"]]}.
type dplayerFormat struct {
	headerBytes int  // bytes before the first entry that are not split off yet
	list        bool // the entries are in an array
	rows        bool // they are [time, type, color, author, text], not objects
	dump        bool // they belong to many videos

	closed        bool // the array has ended
	damaged       bool // the last entry could not be decoded
	insideDamaged bool // the end of the damaged entry has not been found yet

	// split has to decode a piece to find its end, so it keeps the result for read.
	lastEntry entry
	isEntry   bool // false for a piece such as a separator
}

// decoderBuffer is how many bytes a json.Decoder may fetch for a short value without looking at them.
const decoderBuffer = 2048

var (
	// rowStart matches the beginning of an entry such as [12.5,0,…].
	rowStart = regexp.MustCompile(`\[\s*"?-?[\d.]+"?\s*,`)
	// documentStart matches the beginning of an object, but not of a MongoDB wrapper such as {"$oid":…}.
	documentStart = regexp.MustCompile(`\{\s*"[^$]`)
)

func (f *dplayerFormat) complete() bool { return f.closed || !f.list && !f.damaged }

func (f *dplayerFormat) read([]byte) (entry, bool) { return f.lastEntry, f.isEntry }

// split returns the length of the next piece of data, or 0 if it needs more data.
func (f *dplayerFormat) split(data []byte, final bool) int {
	f.isEntry = false
	// Skip what is not an entry: the header, separators, and the end of the list.
	if n := min(f.headerBytes, len(data)); n > 0 {
		f.headerBytes -= n
		return n
	}
	if n := len(data) - len(bytes.TrimLeft(data, space+",\ufeff")); n > 0 {
		return n
	}
	if data[0] == ']' {
		f.closed = true
		return 1
	}

	var value json.RawMessage
	unread := bytes.NewReader(data)
	err := json.NewDecoder(unread).Decode(&value)
	if errors.Is(err, io.ErrUnexpectedEOF) && !final {
		return 0
	}

	decode, start := decodeDocument, documentStart
	if f.rows {
		decode, start = decodeRow, rowStart
	}
	f.lastEntry, f.isEntry = decode(value)
	if f.isEntry {
		f.closed = false
		f.damaged = false
		f.insideDamaged = false
		return len(value)
	}

	// The entry is damaged. Skip to where the next one seems to begin.
	n := len(data)
	next := start.FindIndex(data[1:])
	if next != nil {
		n = 1 + next[0]
	} else if !final {
		return 0
	}

	f.lastEntry = entry{skip: malformed, lookahead: max(len(data)-unread.Len()-n-decoderBuffer, 0)}
	// Count a damaged entry only once. What follows the end of the list is the rest of the response, not an entry.
	f.isEntry = !f.closed && !f.insideDamaged
	if n >= MaxEntry {
		f.lastEntry.skip = hugeEntry
	}
	f.damaged = true
	f.insideDamaged = next == nil
	return n
}

// A document is a comment in the server's database. Its IP address and referrer are not read.
type document struct {
	ID                                            mongoValue `json:"_id"`
	Player, Author, Time, Text, Color, Type, Date mongoValue
}

// A mongoValue is a scalar that may be wrapped: in MongoDB's Extended JSON, such as {"$numberInt":"1"}, or in an array.
type mongoValue string

// UnmarshalJSON implements json.Unmarshaler.
func (v *mongoValue) UnmarshalJSON(value []byte) error {
	const maxWrapped = 1024 // bytes; bounds the recursion
	var list []mongoValue
	var object map[string]mongoValue
	switch {
	case len(value) > maxWrapped: // too long to unwrap
	case value[0] == '[' && json.Unmarshal(value, &list) == nil && len(list) == 1:
		*v = list[0]
		return nil
	case value[0] == '{' && json.Unmarshal(value, &object) == nil && len(object) == 1:
		for _, inner := range object {
			*v = inner
		}
		return nil
	}
	return (*scalar)(v).UnmarshalJSON(value)
}

// decodeJSON repairs invalid bytes first, because package json would replace them silently.
func (e *entry) decodeJSON(value []byte, into any) bool {
	if !utf8.Valid(value) {
		value = e.repair(value)
	}
	return json.Unmarshal(value, into) == nil
}

func decodeRow(value []byte) (e entry, ok bool) {
	var row []mongoValue
	if !e.decodeJSON(value, &row) || len(row) < 5 {
		return e, false
	}
	const htmlEscaped = true
	e.setDPlayer(&document{Time: row[0], Type: row[1], Color: row[2], Author: row[3], Text: row[4]}, htmlEscaped)
	return e, true
}

func decodeDocument(value []byte) (e entry, ok bool) {
	var d document
	if !e.decodeJSON(value, &d) {
		return e, false
	}

	// The old server stored types as names, and escaped texts before it stored them. The current one does neither.
	_, numeric := parseNumber(string(d.Type))
	e.setDPlayer(&d, d.Type != "" && !numeric)

	const objectIDLen = 24
	if e.date == "" && len(e.id) == objectIDLen { // an ObjectId begins with the time of its creation
		seconds, _ := strconv.ParseUint(e.id[:8], 16, 32) // 0 is no date
		e.date = strconv.FormatUint(seconds, 10)
	}
	return e, true
}

// setDPlayer fills an entry. escaped says whether the strings are HTML.
func (e *entry) setDPlayer(d *document, escaped bool) {
	e.position = string(d.Time)
	e.unitMS = 1000
	e.date = string(d.Date)
	e.id = string(d.ID)
	e.video = string(d.Player)
	e.user = string(d.Author)
	e.text = string(d.Text)
	if escaped {
		e.video = html.UnescapeString(e.video)
		e.user = html.UnescapeString(e.user)
		e.text = html.UnescapeString(e.text)
	}
	e.name = e.user

	if color := plainNumber(d.Color); color != "0" { // DPlayer draws 0 in white
		e.color = color
	}

	switch cmp.Or(plainNumber(d.Type), "0") {
	case "0", "right": // it scrolls, which is the default
	case "1", "top":
		e.mode = protocol.ModeTop
	case "2", "bottom":
		e.mode = protocol.ModeBottom
	default:
		e.noteChange(otherMode)
	}
}

// plainNumber turns 1.0 and 1E+00 into 1, and leaves other text as it is. MongoDB may store any number as a double.
func plainNumber(v mongoValue) string {
	if n, ok := parseNumber(string(v)); ok {
		return strconv.FormatFloat(n, 'f', -1, 64)
	}
	return string(v)
}
