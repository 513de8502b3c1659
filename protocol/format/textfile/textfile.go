// Package textfile reads text files in whatever encoding an editor, spreadsheet or shell
// saved them. It also limits how much of a file is read.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// An Encoding is the encoding of a text file.
type Encoding string

// The encodings that can be recognised from the bytes of a file.
const (
	UTF8    Encoding = "UTF-8"
	UTF16LE Encoding = "UTF-16 (little endian)"
	UTF16BE Encoding = "UTF-16 (big endian)"
	UTF32LE Encoding = "UTF-32 (little endian)"
	UTF32BE Encoding = "UTF-32 (big endian)"
	// Unknown is an old code page, which the bytes do not identify.
	Unknown Encoding = ""
)

// marks are the byte-order marks. UTF-32 comes before UTF-16, because its
// little-endian mark begins with that of UTF-16.
var marks = []struct {
	mark     []byte
	encoding Encoding
}{
	{[]byte{0xEF, 0xBB, 0xBF}, UTF8},
	{[]byte{0xFF, 0xFE, 0, 0}, UTF32LE},
	{[]byte{0, 0, 0xFE, 0xFF}, UTF32BE},
	{[]byte{0xFF, 0xFE}, UTF16LE},
	{[]byte{0xFE, 0xFF}, UTF16BE},
}

var decoders = map[Encoding]encoding.Encoding{
	UTF16LE: unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM),
	UTF16BE: unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM),
	UTF32LE: utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM),
	UTF32BE: utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM),
}

// Decode returns the text as UTF-8 without a byte-order mark. Lines that end in a bare
// carriage return, as in the format "CSV (Macintosh)" of spreadsheets, end in a newline.
// If the encoding is Unknown, the other bytes are unchanged.
func Decode(raw []byte) (text []byte, kind Encoding, err error) {
	kind, text = detect(raw)
	if kind != UTF8 && kind != Unknown {
		if text, err = decoders[kind].NewDecoder().Bytes(text); err != nil {
			return nil, kind, fmt.Errorf("read as %s: %w", kind, err)
		}
	}
	if bytes.IndexByte(text, '\n') < 0 && bytes.IndexByte(text, '\r') >= 0 {
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	return text, kind, nil
}

// detect returns the encoding of raw, and the bytes after its byte-order mark. A UTF-8 mark counts only if valid UTF-8
// follows it.
func detect(raw []byte) (Encoding, []byte) {
	for _, m := range marks {
		if rest, ok := bytes.CutPrefix(raw, m.mark); ok && (m.encoding != UTF8 || utf8.Valid(rest)) {
			return m.encoding, rest
		}
	}
	if kind := detectUnmarkedUTF16(raw); kind != Unknown {
		return kind, raw
	}
	if utf8.Valid(raw) {
		return UTF8, raw
	}
	return Unknown, raw
}

// sampleBytes is how many bytes of a file are searched for zeros.
const sampleBytes = 4096

// detectUnmarkedUTF16 recognises UTF-16 without a byte-order mark: in digits, Latin letters and line
// ends every other byte is 0. Text in UTF-8 contains no 0.
func detectUnmarkedUTF16(raw []byte) Encoding {
	sample := raw[:min(len(raw), sampleBytes)&^1] // an even number of bytes
	var zeros [2]int                              // at even and at odd offsets
	for i, b := range sample {
		if b == 0 {
			zeros[i%2]++
		}
	}

	// One byte of a code unit must often be zero (over 25%), and the other almost never (up to 2%).
	switch codeUnits := len(sample) / 2; {
	case codeUnits < 2:
		// The sample is too short to tell.
	case zeros[1] > codeUnits/4 && zeros[0] <= codeUnits/50:
		return UTF16LE
	case zeros[0] > codeUnits/4 && zeros[1] <= codeUnits/50:
		return UTF16BE
	}
	return Unknown
}

// TooLarge is the error for a file above a limit.
type TooLarge struct{ Limit int64 }

func (e *TooLarge) Error() string {
	return fmt.Sprintf("it is larger than the limit of %d MiB", e.Limit>>20)
}

// ReadAll reads at most limit bytes. It returns an error as soon as there is more.
func ReadAll(r io.Reader, limit int64) ([]byte, error) {
	raw, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(raw)) > limit {
		return nil, &TooLarge{limit}
	}
	return raw, err
}

// ReadFile reads a file of at most limit bytes, so that a wrong path cannot fill the
// memory. The limit also applies to a pipe, whose size is not known in advance. The bytes
// are not decoded.
func ReadFile(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	raw, err := ReadAll(f, limit)
	if _, large := errors.AsType[*TooLarge](err); large {
		return nil, fmt.Errorf("%s is too large: the limit is %d bytes; check that it is the right file", path, limit)
	}
	return raw, err
}

// foreign has the first bytes of files that are not text, and what the user can do with
// them.
var foreign = []struct{ magic, advice string }{
	{"PK\x03\x04", "it is a workbook (.xlsx, .ods) or a ZIP archive: save the sheet as CSV, or unpack it"},
	{"\xD0\xCF\x11\xE0", "it is an old Excel workbook (.xls): save the sheet as CSV"},
	{"%PDF", "it is a PDF: export the data as CSV or text"},
	{"\x1F\x8B", "it is compressed: unpack it with gunzip"},
	{"(\xB5/\xFD", "it is compressed: unpack it with unzstd"},
	{"BZh", "it is compressed: unpack it with bunzip2"},
	{"\xFD7zXZ", "it is compressed: unpack it with unxz"},
	{"SQLite format 3", "it is a database: export the table as CSV"},
	{"PAR1", "it is a Parquet file: export it as CSV"},
}

// Foreign names the format of a file that is not text, and says what to do. It returns ""
// if the file may be text.
func Foreign(raw []byte) string {
	for _, f := range foreign {
		if bytes.HasPrefix(raw, []byte(f.magic)) {
			return f.advice
		}
	}
	return ""
}
