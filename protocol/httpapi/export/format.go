package export

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/format/comments"
	"github.com/barrage-im/barrage/protocol/httpapi/roomjson"
	"github.com/barrage-im/barrage/protocol/wire"
)

// The formats. The last two have only the comments of a track, as package comments reads them.
const (
	JSONLines = "jsonl"
	CSV       = "csv"
	Comments  = "comments"
	XML       = "xml"
)

// A format appends lines to a buffer.
type format struct {
	mediaType    string
	extension    string
	commentsOnly bool // messages without a position are left out
	header       string
	footer       string // not written if the export is truncated
	message      func([]byte, *wire.Message) []byte
	truncated    func(out []byte, why string) []byte
}

var formats = map[string]*format{
	JSONLines: {
		mediaType: "application/x-ndjson", extension: "jsonl",
		message:   func(out []byte, m *wire.Message) []byte { return appendJSON(out, roomjson.MessageOf(m)) },
		truncated: appendError,
	},
	Comments: {
		mediaType: "application/x-ndjson", extension: "jsonl", commentsOnly: true,
		message:   func(out []byte, m *wire.Message) []byte { return appendJSON(out, comments.Of(m)) },
		truncated: appendError,
	},
	XML: {
		mediaType: "application/xml", extension: "xml", commentsOnly: true, header: comments.XMLHeader, footer: comments.XMLFooter,
		message: func(out []byte, m *wire.Message) []byte { return comments.AppendXML(out, comments.Of(m)) },
		truncated: func(out []byte, why string) []byte {
			return append(out, "<error>"+html.EscapeString(why)+"</error>\n"...)
		},
	},
	CSV: {
		mediaType: "text/csv", extension: "csv",
		// Without the byte order mark, Excel reads the file in the system's code page.
		header:  "\ufeffseq,time,sender,name,kind,text,data,moderator,back_end,badges,at_ms,mode,color,size,written,reply_to\r\n",
		message: appendRow,
		truncated: func(out []byte, why string) []byte {
			return append(appendCell(append(out, "error,,,,"...), why), ",,,,,,,,,,\r\n"...)
		},
	},
}

func appendError(out []byte, why string) []byte {
	return appendJSON(out, map[string]string{"error": why})
}

func appendJSON(out []byte, v any) []byte {
	b := bytes.NewBuffer(out)
	e := json.NewEncoder(b)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // strings and numbers always encode
	return b.Bytes()
}

func appendRow(out []byte, m *wire.Message) []byte {
	out = append(strconv.AppendUint(out, m.GetSeq(), 10), ',')
	out = appendTime(out, m.GetTimeMs())
	for _, text := range []string{m.GetSender(), m.GetName(), m.GetKind(), m.GetText(), base64.StdEncoding.EncodeToString(m.GetData())} {
		out = appendCell(out, text)
	}
	out = strconv.AppendBool(append(out, ','), m.GetModerator())
	out = strconv.AppendBool(append(out, ','), m.GetBackEnd())
	out = appendCell(out, strings.Join(m.GetProfile().GetBadges(), " "))
	out = appendCommentCells(out, m)

	out = append(out, ',')
	if m.GetReplyTo() != 0 {
		out = strconv.AppendUint(out, m.GetReplyTo(), 10)
	}
	return append(out, "\r\n"...)
}

// appendCommentCells appends the columns from at_ms to written, which are empty for chat messages.
func appendCommentCells(out []byte, m *wire.Message) []byte {
	if m.GetDanmaku() == nil {
		return append(out, ",,,,,"...)
	}

	c := comments.Of(m)
	out = fmt.Appendf(out, ",%d,%s,%s,%d,", c.AtMS, cmp.Or(c.Mode, protocol.ModeScroll), cmp.Or(c.Color, protocol.DefaultColor), cmp.Or(c.Size, protocol.DefaultSize))
	return appendTime(out, c.WrittenMS)
}

func appendTime(out []byte, ms int64) []byte {
	return time.UnixMilli(ms).UTC().AppendFormat(out, "2006-01-02T15:04:05.000Z")
}

// formulaSigns begin a formula. Spreadsheets in East Asian locales accept the wide forms too.
const formulaSigns = "=+-@＝＋－＠﹦﹢﹣﹫"

// appendCell appends a comma and a quoted text. An apostrophe keeps a spreadsheet from running it.
//
// Where lists are separated by semicolons, Excel ignores the quotes and starts a new cell after
// each semicolon, tab and line break. So a formula there gets an apostrophe too, while ";-)" and
// a list with dashes stay as they are.
func appendCell(out []byte, text string) []byte {
	out = append(out, ',')
	if text == "" {
		return out
	}

	out = append(out, '"')
	if strings.ContainsRune(formulaSigns, firstVisible(text)) || strings.ContainsRune("\t\r\n", rune(text[0])) {
		out = append(out, '\'')
	}

	for first := true; text != ""; first = false {
		part := text
		if end := strings.IndexAny(text, ";\t\r\n"); end >= 0 {
			part = text[:end+1]
		}
		text = text[len(part):]

		if !first {
			// An equals sign always counts as a formula. The other signs count only if the part also has a parenthesis
			// or a pipe, as in +SUM(A1).
			sign := firstVisible(strings.ReplaceAll(part, `"`, ""))
			if strings.ContainsRune("=＝﹦", sign) || strings.ContainsRune(formulaSigns, sign) && strings.ContainsAny(part, "(（|") {
				out = append(out, '\'')
			}
		}
		out = append(out, strings.ReplaceAll(part, `"`, `""`)...)
	}
	return append(out, '"')
}

// firstVisible returns the first character that a spreadsheet would not skip or trim.
func firstVisible(text string) rune {
	r, _ := utf8.DecodeRuneInString(strings.TrimLeftFunc(text, func(r rune) bool {
		return unicode.IsSpace(r) || unicode.In(r, unicode.Cc, unicode.Cf)
	}))
	return r
}
