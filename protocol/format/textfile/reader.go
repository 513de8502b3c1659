package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"unicode/utf8"
)

// readerSample is the number of bytes from which NewReader recognises the encoding.
const readerSample = 64 << 10

// NewReader returns a reader that converts r to UTF-8, and the name of r's encoding. It recognises the same encodings
// as Decode and CodePage, but from the first 64 KiB only. Text that it does not recognise is passed on unchanged. A
// file that is not text, such as a ZIP archive, is an error.
func NewReader(r io.Reader) (text io.Reader, name string, err error) {
	raw := bufio.NewReaderSize(r, readerSample)
	sample, err := raw.Peek(readerSample)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, "", err
	}
	if advice := Foreign(sample); advice != "" {
		return nil, "", errors.New(advice)
	}

	text = raw
	name = string(UTF8)
	kind, afterMark := detect(sample)
	switch {
	case decoders[kind] != nil:
		text = decoders[kind].NewDecoder().Reader(raw)
		name = string(kind)
	case kind == UTF8 || MostlyUTF8(sample):
		afterMark = bytes.TrimPrefix(sample, []byte("\ufeff"))
	default:
		lines := sample
		if end := bytes.LastIndexAny(sample, "\r\n"); end > 0 { // the sample may end inside a character
			lines = sample[:end]
		}
		if _, page, pageName := codePage(lines); pageName != "" {
			text = page.NewDecoder().Reader(raw)
			name = pageName
		}
	}

	// The lines end in bare carriage returns, as in the spreadsheet format "CSV (Macintosh)".
	if bytes.IndexByte(sample, '\n') < 0 && bytes.IndexByte(sample, '\r') >= 0 {
		text = returnsAsNewlines{text}
	}

	// Skip the byte order mark. The readers that wrap raw have not read anything yet, so they will not see it.
	_, err = raw.Discard(len(sample) - len(afterMark))
	return text, name, err
}

// MostlyUTF8 reports whether a text is UTF-8 with a few damaged characters.
func MostlyUTF8(raw []byte) bool {
	valid, invalid := 0, 0
	for _, r := range string(raw) {
		if r == utf8.RuneError {
			invalid++
		} else if r >= utf8.RuneSelf {
			valid++
		}
	}
	return invalid*4 <= valid
}

type returnsAsNewlines struct{ io.Reader }

func (r returnsAsNewlines) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	for i, c := range p[:n] {
		if c == '\r' {
			p[i] = '\n'
		}
	}
	return n, err
}
