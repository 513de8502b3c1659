package ops

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// MaxLogValue bounds one string in a log line, in bytes. It may contain what a peer sent,
// and the line should stay readable.
const MaxLogValue = 4 << 10

// LogConfig configures a process's log.
type LogConfig struct {
	Level  string `yaml:"level" value:"LEVEL" help:"debug, info, warn or error"`
	Format string `yaml:"format" value:"FORMAT" help:"text or json"`
}

// DefaultLog logs level info as text.
func DefaultLog() LogConfig { return LogConfig{Level: "info", Format: "text"} }

// Validate returns an error for unknown levels and formats.
func (c LogConfig) Validate() error {
	var level slog.Level
	if c.Level != "" && level.UnmarshalText([]byte(c.Level)) != nil {
		return fmt.Errorf("level %q: use debug, info, warn or error", c.Level)
	}
	switch c.Format {
	case "", "text", "json":
		return nil
	}
	return fmt.Errorf("format %q: use text or json", c.Format)
}

// NewLogger makes the process's logger. Each record is exactly one line: line breaks,
// terminal sequences, direction overrides and other unprintable characters in values are
// escaped.
func NewLogger(w io.Writer, c LogConfig) *slog.Logger {
	var level slog.Level
	if c.Level != "" {
		_ = level.UnmarshalText([]byte(c.Level)) // an invalid level stays info; Validate has refused it already
	}

	opts := &slog.HandlerOptions{Level: level, ReplaceAttr: truncateLong}
	newHandler := func(w io.Writer) slog.Handler {
		if c.Format == "json" {
			return slog.NewJSONHandler(printable{w}, opts)
		}
		return slog.NewTextHandler(w, opts) // it quotes unprintable characters itself
	}

	if file, ok := w.(*os.File); ok { // only files can stall, for example a pipe
		s := &sink{out: file, own: slog.New(newHandler(file))}
		return slog.New(sinkHandler{newHandler(s), s})
	}
	return slog.New(newHandler(w))
}

// truncateLong shortens long strings and error texts.
func truncateLong(_ []string, a slog.Attr) slog.Attr {
	text := ""
	switch v := a.Value.Any().(type) {
	case string:
		text = v
	case error:
		if v != nil {
			text = v.Error()
		}
	}

	if len(text) > MaxLogValue {
		truncated := strings.ToValidUTF8(text[:MaxLogValue], "")
		a.Value = slog.StringValue(fmt.Sprintf("%s… (%d bytes)", truncated, len(text)))
	}
	return a
}

// printable escapes the unprintable characters that JSON allows inside strings (C1
// controls, direction overrides) as \u. This is safe because the JSON handler writes one
// record per call, and JSON outside of strings is printable ASCII.
type printable struct{ w io.Writer }

func (p printable) Write(record []byte) (int, error) {
	if !slices.ContainsFunc(record, func(c byte) bool { return c >= 0x7f }) {
		return p.w.Write(record)
	}

	var out bytes.Buffer
	out.Grow(len(record) + 64)
	for i := 0; i < len(record); {
		r, n := utf8.DecodeRune(record[i:])
		switch {
		case r < 0x7f || unicode.IsPrint(r):
			out.Write(record[i : i+n])
		case r > 0xffff:
			hi, lo := utf16.EncodeRune(r)
			fmt.Fprintf(&out, `\u%04x\u%04x`, hi, lo)
		default:
			fmt.Fprintf(&out, `\u%04x`, r)
		}
		i += n
	}

	if _, err := p.w.Write(out.Bytes()); err != nil {
		return 0, err
	}
	return len(record), nil
}
