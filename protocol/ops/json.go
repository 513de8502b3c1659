package ops

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"unicode"
	"unicode/utf8"
)

// WriteJSON writes v as JSON that people can read too. It escapes the characters that a
// terminal would obey, because strings may be from users.
func WriteJSON(w io.Writer, v any) error {
	text, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return writeEscaped(w, text)
}

// WriteJSONLine is WriteJSON on one line.
func WriteJSONLine(w io.Writer, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return writeEscaped(w, text)
}

// writeEscaped writes JSON and a newline. It escapes DEL, the C1 controls and the controls of the writing direction.
func writeEscaped(w io.Writer, text []byte) error {
	for {
		i := bytes.IndexFunc(text, func(r rune) bool { return r >= 0x7f && (r <= 0x9f || unicode.Is(unicode.Bidi_Control, r)) })
		if i < 0 {
			_, err := w.Write(append(text, '\n'))
			return err
		}
		r, size := utf8.DecodeRune(text[i:])
		if _, err := fmt.Fprintf(w, `%s\u%04x`, text[:i], r); err != nil {
			return err
		}
		text = text[i+size:]
	}
}

// SaveJSON is WriteJSON to a file, or to stdout if its name is empty or "-".
func SaveJSON(file string, stdout io.Writer, v any) error {
	if file == "" || file == "-" {
		return WriteJSON(stdout, v)
	}
	var b bytes.Buffer
	if err := WriteJSON(&b, v); err != nil {
		return err
	}
	return os.WriteFile(file, b.Bytes(), 0o644)
}
