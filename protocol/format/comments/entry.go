package comments

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/format/textfile"
	"github.com/barrage-im/barrage/protocol/wire"
)

// mappedUser begins the user ids that stand for authors whom a file does not name with a valid id.
const mappedUser = "imported:"

// A reason is why an entry is skipped or changed.
type reason struct{ name, message string }

// Why entries are skipped.
var (
	malformed   = &reason{"malformed", "the entry is incomplete, or its syntax is wrong"}
	unclosed    = &reason{"unclosed_section", "it comes after a <!-- or <![CDATA[ that is never closed; remove that, and import the file again"}
	hugeEntry   = &reason{"huge_entry", fmt.Sprintf("the entry has more than %d KiB", MaxEntry>>10)}
	notAComment = &reason{"not_a_comment", "it is a gift, a paid message or another event"}
	specialMode = &reason{"special_mode", "it is an animation or a script (modes 7 to 9)"}
	badPosition = &reason{"bad_position", fmt.Sprintf("the position is missing, negative or beyond %.0f hours", protocol.MaxPosition.Hours())}
	notUTF8     = &reason{"bad_encoding", "the text is not UTF-8; save the file as UTF-8, and import it again"}
	noText      = &reason{"no_text", "the text is empty"}
	longText    = &reason{"long_text", fmt.Sprintf("the text has more than %d bytes", protocol.MaxComment)}
)

// How comments are changed.
var (
	fewFields     = &reason{"missing_fields", "missing fields have their defaults"}
	unknownMember = &reason{"unknown_member", "fields other than at_ms, text, mode, color, size, user, name, written_ms and id are ignored"}
	badCharacters = &reason{"bad_characters", "control characters or invalid bytes are removed"}
	unknownEntity = &reason{"unknown_entity", "an entity stays as it is written"}
	otherMode     = &reason{"other_mode", "the mode is not supported, so the comment scrolls"}
	numericMode   = &reason{"numeric_mode", "modes 1 and 2 scroll, as on Bilibili; for DPlayer's meaning, write top and bottom, or import its own file"}
	badSize       = &reason{"bad_size", fmt.Sprintf("the size is brought into the range %d to %d", protocol.MinSize, protocol.MaxSize)}
	badColor      = &reason{"bad_color", "the color is not valid, so the comment is white"}
	badDate       = &reason{"bad_date", "the date is not valid, so the comment gets that of the import"}
	badUser       = &reason{"bad_user", "the user is missing or not a valid id, and gets one that begins with " + mappedUser}
)

// An entry is a comment as a file spells it. An empty field is missing.
type entry struct {
	position                string
	unitMS                  float64 // milliseconds per unit of position: 1000 if the file uses seconds
	mode, size, color, date string
	user, name, id, text    string
	video                   string // in a dump

	skip      *reason
	changes   []*reason
	lookahead int // bytes after a damaged entry that were read in the search for its end
}

// isUnreadable reports whether the entry is damaged, or is something that no comment file has.
func (e *entry) isUnreadable() bool {
	_, hasPosition := parseNumber(e.position)
	return e.skip == malformed || e.skip == nil && !hasPosition
}

func (e *entry) noteChange(how *reason) {
	if !slices.Contains(e.changes, how) {
		e.changes = append(e.changes, how)
	}
}

// repair removes invalid bytes. If there are many, the text probably has another encoding, and the entry is skipped.
// The rest of such a text would be nonsense, and a later import of the correct text would count as its duplicate.
func (e *entry) repair(text []byte) []byte {
	if !textfile.MostlyUTF8(text) {
		e.skip = notUTF8
	}
	e.noteChange(badCharacters)
	return bytes.ToValidUTF8(text, nil)
}

// comment converts an entry, or sets skip.
func (e *entry) comment(offset time.Duration) Comment {
	c := Comment{
		Text:      e.text,
		Mode:      e.readMode(),
		Size:      e.readSize(),
		Color:     e.readColor(),
		WrittenMS: e.readDate(),
		User:      e.readUser(),
		ID:        e.id,
	}

	positionMS, ok := parseNumber(e.position)
	positionMS = math.Round(positionMS*e.unitMS) + float64(offset.Milliseconds())
	switch {
	case e.skip != nil:
	case !ok || positionMS < 0 || positionMS > float64(protocol.MaxPosition.Milliseconds()):
		e.skip = badPosition
	case c.Text == "":
		e.skip = noText
	case len(c.Text) > protocol.MaxComment:
		e.skip = longText
	default:
		c.AtMS = uint32(positionMS)
		c.Name = protocol.CleanName(e.name)
		// An id that is too long or has forbidden characters is replaced by its hash.
		if protocol.CheckDanmaku(&wire.Danmaku{Id: c.ID}) != nil {
			c.ID = digest(c.ID)
		}
	}
	return c
}

func parseNumber(text string) (float64, bool) {
	n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	return n, err == nil && !math.IsNaN(n) && !math.IsInf(n, 0)
}

// readMode takes our names, and Bilibili's numbers.
func (e *entry) readMode() string {
	switch strings.ToLower(e.mode) {
	case "", "1", "2", "3", protocol.ModeScroll:
	case "4", protocol.ModeBottom:
		return protocol.ModeBottom
	case "5", protocol.ModeTop:
		return protocol.ModeTop
	case "7", "8", "9":
		e.skip = specialMode
	default: // such as 6, which scrolls from left to right
		e.noteChange(otherMode)
	}
	return ""
}

func (e *entry) readSize() uint32 {
	n, ok := parseNumber(e.size)
	switch {
	case e.size == "" || ok && (n == 0 || n == protocol.DefaultSize):
		return 0
	case !ok:
		e.noteChange(badSize)
		return 0
	case n < protocol.MinSize || n > protocol.MaxSize:
		e.noteChange(badSize)
	}
	return uint32(min(max(math.Round(n), protocol.MinSize), protocol.MaxSize))
}

// readColor takes #rrggbb, #rgb, and a decimal number, which may have an alpha channel in front.
func (e *entry) readColor() string {
	const white = 0xffffff
	if e.color == "" {
		return ""
	}

	digits, hex := strings.CutPrefix(e.color, "#")
	base := 10
	if hex {
		base = 16
		if len(digits) == 3 {
			digits = string([]byte{digits[0], digits[0], digits[1], digits[1], digits[2], digits[2]})
		}
	}
	n, err := strconv.ParseInt(digits, base, 33) // 33 bits fit both signed and unsigned 32-bit values
	if err != nil || hex && (len(digits) != 6 || n < 0) {
		e.noteChange(badColor)
		return ""
	}

	n &= white // remove the alpha channel
	if n == white {
		return ""
	}
	return fmt.Sprintf("#%06x", n)
}

// readDate takes Unix time in seconds or in milliseconds.
func (e *entry) readDate() int64 {
	const year3000 = 32_503_680_000_000
	n, ok := parseNumber(e.date)
	if e.date == "" || ok && n == 0 {
		return 0
	}

	if n < MinWrittenMS {
		n *= 1000
	}
	if !ok || n < MinWrittenMS || n > year3000 {
		e.noteChange(badDate)
		return 0
	}
	return int64(math.Round(n))
}

// readUser returns a valid id, which is the same for all comments of an author.
func (e *entry) readUser() string {
	user := protocol.Canonical(e.user)
	if protocol.CheckUser(user) == nil {
		return user
	}

	e.noteChange(badUser)
	if user+e.name == "" {
		return mappedUser + "unknown"
	}
	if user == "" {
		user = e.name
	}
	return mappedUser + digest(user)
}
