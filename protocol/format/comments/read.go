package comments

import (
	"bufio"
	"bytes"
	"compress/flate"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/format/textfile"
)

const (
	// sampleBytes is how much of a file's beginning decides about its compression and its format.
	sampleBytes = 4096
	// maxExcerpt bounds Cause.Excerpt, in bytes.
	maxExcerpt = 160

	unitLine, unitEntry = "line", "entry"
)

// ErrTooLarge is the error for a file above MaxFile.
var ErrTooLarge = fmt.Errorf("the file is larger than the limit of %d GiB; split it", MaxFile>>30)

// A Reader takes the comments out of a file, as a stream. It is used like a bufio.Scanner. A faulty
// entry does not stop it, unless there is little else: it is repaired or skipped, and counted.
// Cause.First is the Line of the first such entry.
type Reader struct {
	// Set by NewReader.
	Dump bool   // the file has the comments of many videos
	Unit string // what Line counts: "line", or "entry" if the format has no lines

	// The caller may set these before the first Scan.
	Offset    time.Duration // is added to each position
	OnlyVideo string        // in a dump, pass over the entries of other videos

	Comment Comment // the one that Scan has found; valid in a track
	Line    uint64  // on which it begins
	Video   string  // its video's id, in a dump

	Skipped Causes // entries that were left out
	Changed Causes // comments that were taken with a change
	// Truncated is set at the end if the file is not complete.
	Truncated bool

	source        *limited
	pieces        *bufio.Scanner
	format        format
	ids           IDSet
	damage        damageMeter
	sectionLine   uint64 // the line on which the last XML comment or CDATA section begins
	entries       uint64
	nextLine      uint64
	unknownFormat bool // the end has shown that the format is unknown
}

// A format splits a file into pieces, and reads them. Every byte is in a piece.
type format interface {
	// split returns the length of the first piece, or 0 if it needs more data. If final is set, there will be no
	// more for this piece.
	split(data []byte, final bool) int
	// read interprets the piece that split found last. ok is false if it is no entry.
	read(piece []byte) (e entry, ok bool)
	// complete reports whether the file may end here.
	complete() bool
}

// NewReader recognises a file's compression, encoding and format by its content.
func NewReader(file io.Reader) (*Reader, error) {
	unpacked, err := unpack(bufio.NewReaderSize(file, sampleBytes))
	if err != nil {
		return nil, err
	}

	r := &Reader{source: &limited{from: unpacked, left: MaxFile}, Unit: unitLine, nextLine: 1}
	content, err := r.open()
	if err != nil {
		return nil, err
	}

	r.pieces = bufio.NewScanner(content)
	r.pieces.Buffer(make([]byte, MaxEntry), MaxEntry)
	r.pieces.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		if len(data) > 0 {
			if n := r.format.split(data, atEOF || len(data) >= MaxEntry); n > 0 {
				return n, data[:n], nil
			}
		}
		return 0, nil, nil
	})
	return r, nil
}

// open chooses the format, and returns the content for it.
func (r *Reader) open() (io.Reader, error) {
	raw := bufio.NewReaderSize(r.source, sampleBytes)
	switch sample, err := raw.Peek(sampleBytes); {
	case err != nil && !errors.Is(err, io.EOF):
		return nil, err
	case begins(sample, archiveMagic):
		return nil, errArchive
	case isBSON(sample) && !bytes.Contains(sample, []byte("player\x00")):
		// It is a dump of some other collection: DPlayer's comments have the field "player".
		return nil, errFormat
	case isBSON(sample):
		r.format = &bsonFormat{}
		r.Dump = true
		r.Unit = unitEntry
		return raw, nil
	}

	decoded, _, err := textfile.NewReader(raw)
	if err != nil {
		return nil, err
	}

	text := bufio.NewReaderSize(decoded, sampleBytes)
	sample, _ := text.Peek(sampleBytes) // textfile has read more than that, without an error
	r.format, err = detect(sample)
	if f, ok := r.format.(*dplayerFormat); ok {
		r.Dump = f.dump
		if f.list {
			r.Unit = unitEntry
		}
	}
	return text, err
}

// unpack undoes gzip, and the raw deflate in which Bilibili serves its files.
func unpack(file *bufio.Reader) (io.Reader, error) {
	sample, err := file.Peek(sampleBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if bytes.HasPrefix(sample, []byte("\x1f\x8b")) {
		return gzip.NewReader(file)
	}

	begin := make([]byte, 8)
	_, _ = io.ReadFull(flate.NewReader(bytes.NewReader(sample)), begin) // deflate has no signature, so try it
	begin = bytes.TrimPrefix(begin, []byte("\ufeff"))
	if bytes.HasPrefix(begin, []byte("<?xml")) || bytes.HasPrefix(begin, []byte("<i>")) {
		return flate.NewReader(file), nil
	}
	return file, nil
}

// limited enforces MaxFile where the size is not known in advance. A compressed file that is truncated ends
// like any other.
type limited struct {
	from      io.Reader
	left      int64
	truncated bool
}

func (l *limited) Read(p []byte) (int, error) {
	n, err := l.from.Read(p)
	l.left -= int64(n)
	if l.left < 0 {
		return 0, ErrTooLarge
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		l.truncated = true
		err = io.EOF
	}
	return n, err
}

// Scan finds the next comment. It returns false at the end of the file, or after an error.
func (r *Reader) Scan() bool {
	for !r.damage.hopeless() && r.pieces.Scan() {
		piece := r.pieces.Bytes()
		r.Line = r.nextLine
		r.nextLine += uint64(bytes.Count(piece, []byte("\n")))

		e, ok := r.format.read(piece)
		if !ok {
			// Remember the line, because finish reports it if the section is never closed.
			if begins(piece, "<!--") || begins(piece, beginCDATA) {
				r.sectionLine = r.Line
			}
			// Markup between the entries is normal, but a file of nothing else has another format.
			if r.entries == 0 || e.lookahead > 0 {
				r.damage.addUnreadable(r.Line, e.lookahead)
			}
			continue
		}

		r.entries++
		if r.Unit == unitEntry {
			r.Line = r.entries
		}

		if e.isUnreadable() {
			r.damage.addUnreadable(r.Line, e.lookahead)
		} else {
			r.damage.addReadable()
		}

		r.Video = e.video
		unknownVideo := e.video == "" && e.skip != nil // a damaged entry may belong to any video
		if r.OnlyVideo != "" && e.video != r.OnlyVideo && !unknownVideo {
			continue
		}

		if e.skip == nil {
			r.Comment = e.comment(r.Offset) // this may set e.skip
		}
		if e.skip != nil {
			r.Skipped.Add(r.causeOf(e.skip, piece))
			continue
		}

		for _, change := range e.changes {
			r.Changed.Add(r.causeOf(change, piece))
		}
		if r.Dump {
			r.Comment.Identify() // a database has unique ids
		} else {
			r.ids.Assign(&r.Comment)
		}
		return true
	}
	r.finish()
	return false
}

// finish notes what only the end of the file shows.
func (r *Reader) finish() {
	r.Truncated = r.source.truncated || !r.format.complete()
	r.unknownFormat = (r.Truncated || r.damage.hopeless()) && r.entries == 0
	switch f := r.format.(type) {
	case *xmlFormat:
		// A web page can have an </i> too. Without comments, only the root shows that the file is Bilibili's.
		if r.entries == 0 && f.foreignRoot {
			r.unknownFormat = true
		}
		if f.hiddenElements > 0 {
			r.Skipped.Add(Cause{Name: unclosed.name, Count: f.hiddenElements, First: r.sectionLine, Message: unclosed.message})
			r.unknownFormat = false
		}
	case *linesFormat:
		// If no line had at_ms, the file is some other JSON. Report one error instead of many skipped lines.
		if r.entries > 0 && !f.sawPosition {
			r.unknownFormat = true
			r.Skipped = nil
		}
	}
}

func (r *Reader) causeOf(why *reason, piece []byte) Cause {
	if _, binary := r.format.(*bsonFormat); binary {
		piece = bsonAsJSON(piece)
	}
	return Cause{Name: why.name, Count: 1, First: r.Line, Message: why.message, Excerpt: Excerpt(piece)}
}

// Excerpt returns the beginning of an entry.
func Excerpt(entry []byte) string {
	entry = bytes.TrimSpace(entry)
	if len(entry) > maxExcerpt {
		return strings.ToValidUTF8(string(entry[:maxExcerpt]), "") + "…"
	}
	return string(entry)
}

// Err returns why Scan has stopped, or nil at the end of the file.
func (r *Reader) Err() error {
	switch {
	case r.pieces.Err() != nil:
		return r.pieces.Err()
	case r.unknownFormat:
		return errFormat
	case r.damage.hopeless():
		return r.damage.err(r.Unit)
	}
	return nil
}
