package config

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/barrage-im/barrage/protocol/format/textfile"
)

// decodeText converts a YAML file to UTF-8 from whatever encoding the editor used.
func decodeText(path string, raw []byte) ([]byte, error) {
	if advice := textfile.Foreign(raw); advice != "" {
		return nil, fmt.Errorf("%s: %s", path, advice)
	}
	text, encoding, err := textfile.Decode(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}

	if encoding == textfile.Unknown {
		// Find the first invalid byte, in order to name its line.
		at := 0
		for r, n := utf8.DecodeRune(text); r != utf8.RuneError || n > 1; r, n = utf8.DecodeRune(text[at:]) {
			at += n
		}
		line := 1 + bytes.Count(text[:at], []byte("\n"))
		return nil, fmt.Errorf("%s:%d: a character is not valid UTF-8: save the file with the encoding UTF-8", path, line)
	}
	return replaceNoBreakIndent(text), nil
}

// replaceNoBreakIndent replaces no-break spaces in the indentation, which occur in text copied from web
// pages.
func replaceNoBreakIndent(text []byte) []byte {
	const noBreak = "\u00a0"
	if !bytes.Contains(text, []byte(noBreak)) {
		return text
	}
	var out bytes.Buffer
	for line := range bytes.Lines(text) {
		rest := bytes.TrimLeft(line, " "+noBreak)
		out.Write(bytes.ReplaceAll(line[:len(line)-len(rest)], []byte(noBreak), []byte(" ")))
		out.Write(rest)
	}
	return out.Bytes()
}

// place matches the position in the parser's errors: "L3.C1" or "L1.C9-L2.C1".
var place = regexp.MustCompile(`L(\d+)\.C(\d+)(?:-L(\d+)\.C(\d+))?`)

// explainYAML turns an error of the YAML parser into a message for the author of the
// file.
func explainYAML(path string, text []byte, err error) error {
	message := err.Error()
	position := place.FindStringSubmatch(message)
	if position == nil {
		return fmt.Errorf("%s: %s", path, lastPart(message))
	}

	firstLine, _ := strconv.Atoi(position[1]) // the expression matches digits only
	line, column := position[1], position[2]
	if position[3] != "" {
		line, column = position[3], position[4]
	}
	lineNumber, _ := strconv.Atoi(line)
	columnNumber, _ := strconv.Atoi(column)

	lines := strings.Split(string(text), "\n")
	if lineNumber > len(lines) || lineNumber < 1 {
		lineNumber = len(lines)
	}
	lineText := lines[lineNumber-1]
	tail := lineText[min(max(columnNumber-1, 0), len(lineText)):]
	indentation := lineText[:len(lineText)-len(strings.TrimLeft(lineText, " \t"))]

	fault := func(line int, what string) error { return fmt.Errorf("%s:%d: %s", path, line, what) }
	has := func(part string) bool { return strings.Contains(message, part) }
	switch {
	case strings.Contains(indentation, "\t"):
		return fault(lineNumber, "the line is indented with a tab; YAML allows only spaces")
	case strings.HasPrefix(strings.TrimSpace(lineText), "```"):
		return fault(lineNumber, "``` is Markdown and was copied by mistake; remove the line")
	case has("cannot start any token") && tail != "":
		return fault(lineNumber, fmt.Sprintf("a value that begins with %c needs quotes", []rune(tail)[0]))
	case has("mapping values are not allowed"):
		return fault(lineNumber, "unexpected colon: put the value into quotes, or correct the indentation")
	case has("quoted scalar") && has("end of stream"):
		return fault(firstLine, "the quote that begins here is not closed")
	case has("expected ',' or"):
		return fault(firstLine, "the bracket that opens here is not closed")
	case has("did not find expected key"), has("did not find expected '-'"):
		return fault(lineNumber, "the indentation does not match the neighbouring lines")
	}
	return fault(lineNumber, lastPart(message))
}

// lastPart returns the end of a parser error, without the prefixes.
func lastPart(message string) string {
	if _, last, ok := strings.CutLast(message, ": "); ok {
		return last
	}
	return message
}
