package cmd

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/barrage-im/barrage/protocol/format/textfile"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

// chatSample is the number of bytes from which the format of a chat is recognised.
const chatSample = 64 << 10

// textNames are the usual names of the column or member with a message's text, the likeliest first.
var textNames = []string{
	"text", "message", "content", "body", "msg", "utterance", "comment", "tweet",
	"nachricht", "kommentar", "mensaje", "mensagem", "texte", "texto", "commentaire", "comentario", "сообщение", "текст", "комментарий",
	"メッセージ", "コメント", "本文", "テキスト", "消息", "内容", "弹幕", "评论", "訊息", "內容", "留言", "메시지", "댓글", "내용", "الرسالة", "رسالة", "النص",
}

// historyTable is the header of what "barrage room history" prints for people.
var historyTable = regexp.MustCompile(`^SEQ +TIME +SENDER +KIND +TEXT\s`)

var errLongRecord = fmt.Errorf("a line, row or JSON value has more than %s, and no message is as long; check that it is the right file, and that its quotes are closed", human.Size(maxLine))

// A chatReader streams the messages of a file: lines, JSON, or a table with a header.
type chatReader struct {
	field string // name of the column or member; "": one of textNames
	each  func(message []byte) error

	format      string
	warnings    []string
	invalidUTF8 bool // the sample is not UTF-8
	source      io.Reader
	recordBytes int // bytes that were read since the last record
}

func (c *chatReader) warnf(format string, args ...any) {
	c.warnings = append(c.warnings, fmt.Sprintf(format, args...))
}

// Read bounds what a parser can buffer for one record.
func (c *chatReader) Read(p []byte) (int, error) {
	if c.recordBytes > maxLine {
		return 0, errLongRecord
	}
	n, err := c.source.Read(p[:min(len(p), chatSample)])
	c.recordBytes += n
	return n, err
}

// record passes on a message, unless it is empty.
func (c *chatReader) record(message []byte) error {
	c.recordBytes = 0
	if len(bytes.TrimSpace(message)) == 0 {
		return nil
	}
	return c.each(message)
}

func (c *chatReader) read(r io.Reader) error {
	text, encoding, err := textfile.NewReader(r)
	if err != nil {
		return err
	}

	buffered := bufio.NewReaderSize(text, chatSample)
	sample, err := buffered.Peek(chatSample)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	c.source = buffered

	toleratedBytes := 0
	if len(sample) == chatSample {
		toleratedBytes = utf8.UTFMax - 1 // it may end inside a character
	}
	c.invalidUTF8 = len(sample)-len(bytes.ToValidUTF8(sample, nil)) > toleratedBytes

	err = c.parse(string(sample))
	if encoding != string(textfile.UTF8) {
		c.format += ", " + encoding
	}
	return err
}

// parse recognises the format from the start of the file, and then reads all messages.
// It looks for a header in the first maxTitle lines, and compares the number of cells in up to manyInOne lines.
func (c *chatReader) parse(sample string) error {
	if historyTable.MatchString(sample) {
		return errors.New("this table is for people to read; print it with barrage room history -o json")
	}
	if trimmed := strings.TrimSpace(sample); jsonStart.MatchString(trimmed) || trimmed == "[]" || trimmed == "null" {
		return c.readJSON()
	}

	// Look for the header of a table, such as "time,user,text". A title may stand above it.
	lines := strings.SplitN(sample, "\n", maxTitle+manyInOne)
	for skip, line := range lines[:min(len(lines), maxTitle)] {
		for _, separator := range "\t,;" {
			header := cells(line, separator)
			if c.field == "" && (len(header) < 2 || !sameWidth(lines[skip:], separator)) {
				continue
			}
			column := indexOfName(header, c.names())
			// A header of one cell is valid only if no other separator would split the line.
			rightSeparator := len(header) > 1 || !strings.ContainsAny(line, "\t,;")
			if column >= 0 && rightSeparator {
				c.format = fmt.Sprintf("table, column %q", header[column])
				return c.readTable(skip+1, separator, column, len(header))
			}
		}
	}

	hasPreamble := fence.MatchString(lines[0]) || strings.HasPrefix(sample, "//") || strings.HasPrefix(sample, "#")
	if len(lines) > 1 && hasPreamble && jsonStart.MatchString(sample[len(lines[0])+1:]) {
		return fmt.Errorf("it is JSON after the line %q; remove what is not JSON", clip(lines[0], 40))
	}
	if c.field != "" {
		return fmt.Errorf("it has no column %q: its first line is %q; leave out --field to read whole lines", c.field, clip(lines[0], 80))
	}

	if len(lines) > 3 && slices.ContainsFunc([]rune("\t,;"), func(separator rune) bool { return sameWidth(lines, separator) }) {
		c.warnf("it looks like a table, but whole lines were tried; name the column of the text with --field, and add a header if %q is none", clip(strings.TrimSpace(lines[0]), 80))
	}
	c.format = "one message per line"
	return c.lines(c.record)
}

func (c *chatReader) names() []string {
	if c.field != "" {
		return []string{c.field}
	}
	return textNames
}

// sameWidth reports whether the first line has several cells, and at least two thirds of the lines have as many.
func sameWidth(lines []string, separator rune) bool {
	width := len(cells(lines[0], separator))
	var same, all int
	for _, line := range lines[:min(len(lines), manyInOne)] {
		if strings.TrimSpace(line) == "" {
			continue
		}
		all++
		if len(cells(line, separator)) == width {
			same++
		}
	}
	return width > 1 && same*3 >= all*2
}

func (c *chatReader) lines(each func([]byte) error) error {
	lines := bufio.NewScanner(c)
	lines.Buffer(nil, 2*maxLine) // Read has the limit
	for lines.Scan() && lines.Err() == nil {
		c.recordBytes = 0
		if err := each(lines.Bytes()); err != nil {
			return err
		}
	}
	return lines.Err()
}

// readTable reads one column of the rows after the first skip lines.
func (c *chatReader) readTable(skip int, separator rune, column, width int) error {
	skipped, firstSkippedLine := 0, 0
	addRow := func(line int, cells []string) error {
		c.recordBytes = 0
		blank := len(cells) == 1 && width > 1 && strings.TrimSpace(cells[0]) == ""
		switch {
		case line <= skip, blank:
			// The title, the header and blank rows have no message.
		case len(cells) <= column:
			skipped++
			firstSkippedLine = cmp.Or(firstSkippedLine, line)
		case column == width-1: // the text may have separators without quotes
			return c.record([]byte(strings.Join(cells[column:], string(separator))))
		default:
			return c.record([]byte(cells[column]))
		}
		return nil
	}

	defer func() {
		if skipped > 0 {
			c.warnf("skipped %s with too few columns or misplaced quotes, the first on line %d", human.Count(skipped, "row", "rows"), firstSkippedLine)
		}
	}()

	if separator == '\t' { // most programs that write tabs take a quote for an ordinary character
		lineNumber := 0
		return c.lines(func(line []byte) error {
			lineNumber++
			if len(line) == 0 {
				return nil
			}
			return addRow(lineNumber, cells(string(line), separator))
		})
	}

	rows := csv.NewReader(c)
	rows.Comma = separator
	rows.FieldsPerRecord = -1
	rows.TrimLeadingSpace = true
	for {
		cells, err := rows.Read()
		parseErr, malformed := errors.AsType[*csv.ParseError](err)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case malformed:
			for line := parseErr.StartLine; line <= parseErr.Line; line++ {
				_ = addRow(line, nil) // only counts
			}
			err = nil
		case err == nil:
			line, _ := rows.FieldPos(0)
			err = addRow(line, cells)
		}
		if err != nil {
			return err
		}
	}
}

// readJSON reads any number of JSON values. Messages are the strings in arrays at the top,
// and at any depth the members with the name that is found first.
// Both ["hi"] and {"items": [{"user": "u1", "text": "hi"}]} have the one message "hi".
func (c *chatReader) readJSON() error {
	d := json.NewDecoder(c)
	names := c.names()
	member := "" // the name of the members with text, once it is known
	c.format = "JSON"
	for {
		err := walkJSON(d, func(path []string, value json.Token) error {
			c.recordBytes = 0
			text, ok := value.(string)
			// The last element of the path is the member's name. It is empty in an array.
			name := strings.Join(path[max(0, len(path)-1):], "")
			// A string in an array counts only at the top level, and only without --field.
			if !ok || name == "" && (len(path) > 1 || c.field != "") {
				return nil
			}

			if member == "" && name != "" && indexOfName([]string{name}, names) == 0 {
				member = name
				c.format = fmt.Sprintf("JSON, member %q", name)
			}
			if name != member {
				return nil
			}
			return c.record([]byte(text))
		})

		_, syntax := errors.AsType[*json.SyntaxError](err)
		switch {
		case errors.Is(err, io.EOF) && member == "" && c.field != "":
			return fmt.Errorf("its JSON has no field %q with text; check --field", c.field)
		case errors.Is(err, io.EOF):
			return nil
		case syntax || errors.Is(err, io.ErrUnexpectedEOF):
			return fmt.Errorf("invalid JSON after byte %d: %w; export the messages again", d.InputOffset(), err)
		case err != nil:
			return err
		}
	}
}
