package track

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/format/comments"
	"github.com/barrage-im/barrage/protocol/ops"
)

// fullBatch is the size at which a batch is sent, in bytes. The last comment may take the batch above this size,
// but not above the API's limit of 1 MiB.
const fullBatch = 960 << 10

// maxPending bounds the total size of the batches that are not full yet, in bytes. A dump mixes the comments of
// its videos, so one batch for each video is being filled at the same time.
const maxPending = 32 << 20

// sampleComments is the number of comments that the command shows from the beginning of a file.
const sampleComments = 3

// An importPlan has the arguments that decide how a file becomes batches.
type importPlan struct {
	track, video, userPrefix string
	offset                   time.Duration
}

// A batch contains the comments of one request, all for the same track, and the progress of reading the file.
type batch struct {
	track   string   // empty: the one on the command line
	encoded []byte   // JSON objects, each with a comma after it
	starts  []int    // the offset of each comment in encoded
	lines   []uint64 // the line or entry number of each comment in the file

	sample    []comments.Comment // the first comments of the file
	unit      string             // what the numbers in lines count: "line" or "entry"
	bytesRead uint64             // bytes of the file that were read so far
	skipped   comments.Causes    // entries that were left out so far
	changed   comments.Causes    // entries that were repaired so far
	last      bool               // no batch follows
	truncated bool               // the end of the file is missing
	err       error              // why the rest of the file cannot be read
}

// A counter counts the bytes that are read.
type counter struct {
	from io.Reader
	n    uint64
}

func (c *counter) Read(p []byte) (int, error) {
	n, err := c.from.Read(p)
	c.n += uint64(n)
	return n, err
}

// readBatches sends batches until the last one, or until ctx ends.
func (p *importPlan) readBatches(ctx context.Context, file *counter, out chan<- *batch) {
	send := func(b *batch) bool {
		b.bytesRead = file.n
		select {
		case out <- b:
			return true
		case <-ctx.Done():
			return false
		}
	}

	r, err := p.newReader(file)
	if err != nil {
		send(&batch{last: true, err: err})
		return
	}
	p.fillBatches(r, func(b *batch) bool {
		b.unit = r.Unit
		b.skipped = slices.Clone(r.Skipped)
		b.changed = slices.Clone(r.Changed)
		return send(b)
	})
}

// newReader opens a file, and checks that the arguments fit its format.
func (p *importPlan) newReader(file io.Reader) (*comments.Reader, error) {
	r, err := comments.NewReader(file)
	switch byVideo := p.video != "" || strings.Contains(p.track, idPlaceholder); {
	case err != nil:
		return nil, err
	case r.Dump && !byVideo:
		return nil, ops.Usagef("a dump can have many videos; name the tracks like 'video:%s', or choose one video with --video", idPlaceholder)
	case !r.Dump && byVideo:
		return nil, ops.Usagef("%s and --video need a dump of DPlayer's server, but this file has no ids of videos; name one track", idPlaceholder)
	}
	r.Offset = p.offset
	r.OnlyVideo = p.video
	return r, nil
}

// fillBatches groups a file's comments by track, in the file's order. It stops if send returns false.
func (p *importPlan) fillBatches(r *comments.Reader, send func(*batch) bool) {
	pending := map[string]*batch{}
	pendingBytes := 0
	var sample []comments.Comment
	flush := func(tracks ...string) bool {
		for _, track := range tracks {
			b := pending[track]
			delete(pending, track)
			pendingBytes -= len(b.encoded)
			b.sample = sample
			if !send(b) {
				return false
			}
		}
		return true
	}

	var encoded bytes.Buffer
	encoder := json.NewEncoder(&encoded)
	encoder.SetEscapeHTML(false)
	for r.Scan() {
		track, err := trackOf(p.track, r.Video)
		if err != nil {
			r.Skipped.Add(comments.Cause{Name: "bad_video", Count: 1, First: r.Line, Message: err.Error()})
			continue
		}

		b := pending[track]
		if b == nil {
			b = &batch{track: track}
			pending[track] = b
		}

		r.Comment.User = p.userPrefix + r.Comment.User
		if len(sample) < sampleComments {
			sample = append(sample, r.Comment)
		}

		encoded.Reset()
		_ = encoder.Encode(&r.Comment)         // strings and numbers always encode
		encoded.Bytes()[encoded.Len()-1] = ',' // in place of the line feed
		b.starts = append(b.starts, len(b.encoded))
		b.lines = append(b.lines, r.Line)
		b.encoded = append(b.encoded, encoded.Bytes()...)
		pendingBytes += encoded.Len()

		if (len(b.starts) == comments.MaxBatch || len(b.encoded) >= fullBatch) && !flush(track) {
			return
		}
		if pendingBytes >= maxPending && !flush(slices.Sorted(maps.Keys(pending))...) {
			return
		}
	}

	if flush(slices.Sorted(maps.Keys(pending))...) {
		send(&batch{last: true, truncated: r.Truncated, err: r.Err()})
	}
}

// trackOf returns the track for a video, or "" if the pattern names only one.
func trackOf(pattern, video string) (string, error) {
	if !strings.Contains(pattern, idPlaceholder) {
		return "", nil
	}
	track, err := protocol.CanonicalRoom(protocol.Canonical(strings.ReplaceAll(pattern, idPlaceholder, video)))
	if err != nil || video == "" {
		return "", fmt.Errorf("the video's id %.200q gives no valid name of a room; import that video with --video", video)
	}
	return track, nil
}

// objects returns the comments from one index up to another, with commas between them.
func (b *batch) objects(from, to int) []byte {
	if from == to {
		return nil
	}
	end := len(b.encoded)
	if to < len(b.starts) {
		end = b.starts[to]
	}
	return b.encoded[b.starts[from] : end-1]
}
