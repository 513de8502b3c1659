package textfile_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/format/textfile"
)

func TestEditorsSaveOneTextInManyWays(t *testing.T) {
	const text = "Zeit;Wert\r\nübermorgen;日本\r\n"
	utf16le := "Z\x00e\x00i\x00t\x00;\x00W\x00e\x00r\x00t\x00\r\x00\n\x00\xfc\x00b\x00e\x00r\x00m\x00o\x00r\x00g\x00e\x00n\x00;\x00\xe5\x65\x2c\x67\r\x00\n\x00"
	swapped := []byte(utf16le)
	for i := 0; i < len(swapped); i += 2 {
		swapped[i], swapped[i+1] = swapped[i+1], swapped[i]
	}
	for name, c := range map[string]struct {
		raw  string
		want textfile.Encoding
	}{
		"plain":                         {text, textfile.UTF8},
		"with a byte-order mark":        {"\xEF\xBB\xBF" + text, textfile.UTF8},
		"Notepad, Unicode":              {"\xFF\xFE" + utf16le, textfile.UTF16LE},
		"big endian":                    {"\xFE\xFF" + string(swapped), textfile.UTF16BE},
		"without a mark":                {utf16le, textfile.UTF16LE},
		"big endian and without a mark": {string(swapped), textfile.UTF16BE},
	} {
		got, encoding, err := textfile.Decode([]byte(c.raw))
		if err != nil || encoding != c.want || string(got) != text {
			t.Errorf("%s: %q as %s, %v", name, got, encoding, err)
		}
	}
}

func TestCodePageIsLeftToCaller(t *testing.T) {
	for _, raw := range []string{"caf\xe9;1\n", "\xc4\xe3\xba\xc3\n", "\xEF\xBB\xBFcaf\xe9"} {
		got, encoding, err := textfile.Decode([]byte(raw))
		if err != nil || encoding != textfile.Unknown || string(got) != raw {
			t.Errorf("%q: %q as %q, %v", raw, got, encoding, err)
		}
	}
}

func TestLinesOfOldMacsEnd(t *testing.T) {
	if got, _, err := textfile.Decode([]byte("a,1\rb,2\r")); err != nil || string(got) != "a,1\nb,2\n" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestShortTextsAreNotTakenForUTF16(t *testing.T) {
	for _, raw := range []string{"", "a", "ab", "1,2\n"} {
		if got, encoding, err := textfile.Decode([]byte(raw)); err != nil || encoding != textfile.UTF8 || string(got) != raw {
			t.Errorf("%q: %q as %q, %v", raw, got, encoding, err)
		}
	}
}

func TestMoreThanTheLimitIsRefused(t *testing.T) {
	if raw, err := textfile.ReadAll(strings.NewReader("12345"), 5); err != nil || string(raw) != "12345" {
		t.Errorf("%q, %v", raw, err)
	}
	var large *textfile.TooLarge
	if _, err := textfile.ReadAll(bytes.NewReader(make([]byte, 2<<20)), 1<<20); !errors.As(err, &large) || !strings.Contains(err.Error(), "1 MiB") {
		t.Errorf("%v", err)
	}
}

func TestFilesThatAreNoTextSayWhatTheyAre(t *testing.T) {
	if advice := textfile.Foreign([]byte("PK\x03\x04rest")); !strings.Contains(advice, "CSV") {
		t.Errorf("%q", advice)
	}
	if advice := textfile.Foreign([]byte("time,value\n")); advice != "" {
		t.Errorf("%q", advice)
	}
}
