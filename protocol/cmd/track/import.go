package track

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/format/comments"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// fullBatch is the size at which a batch gets no further comment, in bytes. With its last one it stays below
// the API's 1 MiB.
const fullBatch = 960 << 10

type importOptions struct {
	Connection `yaml:",inline"`

	UserPrefix string `yaml:"user_prefix" value:"TEXT" help:"put this before each user id, so that the file's users stay apart from yours; use the same one when you repeat an import"`
}

// A batch is the next comments of a file, and what the reader knew after them.
type batch struct {
	encoded []byte   // JSON objects, each with a comma after it
	starts  []int    // of each comment in encoded
	lines   []uint64 // of each comment in the file

	read             uint64 // bytes of the file
	skipped, changed comments.Causes
	last, truncated  bool
	err              error // why the rest of the file cannot be read
}

func importFile(ctx context.Context, call *cli.Call, o *importOptions) error {
	if err := protocol.CheckUser(o.UserPrefix + "x"); err != nil {
		return ops.Usagef("--user-prefix %.80q: use the beginning of a user id, such as bilibili:", o.UserPrefix)
	}
	c, err := o.connect(call)
	if err != nil {
		return err
	}
	defer c.close()
	file, name, size := call.In, call.Args[1], uint64(0)
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }()
		file = f
	}
	if f, ok := file.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			size = uint64(info.Size())
		}
	}
	if size > comments.MaxFile {
		return fmt.Errorf("%s: %w", name, comments.ErrTooLarge)
	}

	// One batch is on its way while the next is read. With several on their way, the track would not have the
	// file's order. Nothing waits for the reader, because a read of standard input cannot be cancelled.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	batches := make(chan *batch)
	go readBatches(ctx, &counter{from: file}, o.UserPrefix, batches)
	r, b := &report{place: "line"}, &batch{}
	for !b.last && err == nil {
		select {
		case b = <-batches:
			if b.err == nil || len(b.starts) > 0 {
				err = c.send(ctx, b, r)
			}
			r.progress(call, b.read, size)
		case <-ctx.Done():
			err = errInterrupted
		}
	}
	r.Skipped, r.Changed, r.FileTruncated = append(b.skipped, r.Skipped...), b.changed, b.truncated
	if err == nil && b.err != nil {
		err = fmt.Errorf("%s: %w", name, b.err)
	}
	if err == nil && b.truncated {
		call.Warnf("%s is not complete: its end is missing", name)
	}
	if err = r.finish(call, err); err == nil && r.Imported+r.Duplicates == 0 && len(r.Skipped) > 0 {
		return errors.New("all entries were skipped")
	}
	return err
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
func readBatches(ctx context.Context, file *counter, userPrefix string, out chan<- *batch) {
	r, err := comments.NewReader(file)
	for last := false; !last; {
		b := &batch{last: true, err: err}
		if err == nil {
			b = readBatch(r, userPrefix)
		}
		b.read, last = file.n, b.last
		select {
		case out <- b:
		case <-ctx.Done():
			return
		}
	}
}

func readBatch(r *comments.Reader, userPrefix string) *batch {
	b := &batch{}
	var encoded bytes.Buffer
	encoder := json.NewEncoder(&encoded)
	encoder.SetEscapeHTML(false)
	for len(b.starts) < comments.MaxBatch && encoded.Len() < fullBatch {
		if !r.Scan() {
			b.last, b.truncated, b.err = true, r.Truncated, r.Err()
			break
		}
		b.starts, b.lines = append(b.starts, encoded.Len()), append(b.lines, r.Line)
		r.Comment.User = userPrefix + r.Comment.User
		_ = encoder.Encode(&r.Comment)         // strings and numbers always encode
		encoded.Bytes()[encoded.Len()-1] = ',' // in place of the line feed
	}
	b.encoded, b.skipped, b.changed = encoded.Bytes(), slices.Clone(r.Skipped), slices.Clone(r.Changed)
	return b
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

// send imports a batch. After a temporary refusal it goes on with the comment that was refused.
func (c *client) send(ctx context.Context, b *batch, r *report) error {
	for next, count := 0, len(b.starts); ; {
		var response struct {
			comments.Totals
			Done    uint64   `json:"done"`
			Stopped *refusal `json:"stopped"`
		}
		if err := c.post(ctx, "/comments", slices.Concat([]byte(`{"comments":[`), b.objects(next, count), []byte("]}")), &response); err != nil {
			return err
		}
		for i := range response.Skipped {
			if s := &response.Skipped[i]; s.First < uint64(count-next) {
				at := next + int(s.First)
				s.First, s.Excerpt = b.lines[at], comments.Excerpt(b.objects(at, at+1))
			}
		}
		r.Add(response.Totals)
		if response.Done > 0 {
			c.progressed()
		}
		if response.Stopped == nil || response.Done >= uint64(count-next) {
			return nil
		}
		next += int(response.Done)
		if err := c.wait(ctx, response.Stopped); err != nil {
			return fmt.Errorf("stopped at line %d: %w", b.lines[next], err)
		}
	}
}
