package track

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/format/comments"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// idPlaceholder in the name of a track stands for the id of each video in a dump.
const idPlaceholder = "{id}"

type importOptions struct {
	Connection `yaml:",inline"`

	UserPrefix string `yaml:"user_prefix" value:"TEXT" help:"put this before each user id, so that the file's users stay apart from yours; use the same one when you repeat an import"`
	Offset     string `yaml:"offset" value:"DURATION" help:"add this to each position, such as 45m or -1.5s; use the same one when you repeat an import"`
	Video      string `yaml:"video" value:"ID" help:"from a dump of DPlayer's server, import only the video with this danmaku.id"`
}

func importFile(ctx context.Context, call *cli.Call, o *importOptions) error {
	// The prefix may be empty, so check it as the beginning of a sample id.
	if err := protocol.CheckUser(o.UserPrefix + "x"); err != nil {
		return ops.Usagef("--user-prefix %.80q: use the beginning of a user id, such as bilibili:", o.UserPrefix)
	}
	// --offset is a string, because duration flags do not accept negative values.
	offset, err := time.ParseDuration(cmp.Or(o.Offset, "0"))
	if err != nil || offset.Abs() > protocol.MaxPosition {
		return ops.Usagef("--offset %.40q: use a duration such as 45m or -1.5s, of at most %.0f hours", o.Offset, protocol.MaxPosition.Hours())
	}

	// A sample id makes the name valid for connect. With {id}, each batch sets its real track below.
	c, err := o.connect(call, strings.ReplaceAll(call.Args[0], idPlaceholder, "id"))
	if err != nil {
		return err
	}
	defer c.close()

	file := call.In
	name := call.Args[1]
	size := uint64(0)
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

	// One batch is sent while the next is read. Concurrent requests would not keep the file's order.
	// Nothing waits for the reading goroutine, because a read of standard input cannot be cancelled.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	batches := make(chan *batch)
	plan := &importPlan{track: call.Args[0], video: o.Video, userPrefix: o.UserPrefix, offset: offset}
	go plan.readBatches(ctx, &counter{from: file}, batches)

	r := &report{}
	b := &batch{}
	tracks := map[string]bool{}
	sampleShown := false
	for !b.last && err == nil {
		select {
		case b = <-batches:
			r.positionUnit = b.unit
			if b.track != "" {
				c.path = roomPath(b.track)
				tracks[b.track] = true
				r.Tracks = len(tracks)
			}

			if !sampleShown && len(b.sample) > 0 {
				showSample(call, name, b.sample)
				sampleShown = true
			}

			// For an empty file, one request checks the token and the track.
			needsCheck := b.err == nil && !c.reached && !strings.Contains(call.Args[0], idPlaceholder)
			if len(b.starts) > 0 || needsCheck {
				err = c.send(ctx, b, r)
			}
			if err != nil && b.track != "" {
				err = fmt.Errorf("%s: %w", b.track, err)
			}
			r.progress(call, b.bytesRead, size)
		case <-ctx.Done():
			err = errInterrupted
		}
	}

	// The reader's counts are cumulative, so the last batch has the totals.
	r.Skipped = append(b.skipped, r.Skipped...)
	r.Changed = b.changed
	r.FileTruncated = b.truncated
	if err == nil && b.err != nil {
		err = fmt.Errorf("%s: %w", name, b.err)
	}
	if err == nil && r.Imported+r.Duplicates+r.Skipped.Sum() == 0 {
		err = o.checkNoComments(call, name)
	}
	if err == nil && b.truncated {
		call.Warnf("%s is not complete: its end is missing", name)
	}

	err = r.finish(call, err)
	if err == nil && r.Imported+r.Duplicates == 0 && len(r.Skipped) > 0 {
		return errors.New("all entries were skipped")
	}
	return err
}

// checkNoComments decides about a file in which no comment was found. An empty file is what a failed download leaves,
// but it is also the export of a track without comments.
func (o *importOptions) checkNoComments(call *cli.Call, name string) error {
	if o.Video != "" {
		return fmt.Errorf("%s has no comments of the video %.200q; --video takes a value of the field player", inputName(name), o.Video)
	}

	call.Warnf("%s has no comments; if the video should have some, check its id and download the file again", inputName(name))
	return nil
}

// inputName returns what messages call a file argument.
func inputName(name string) string {
	if name == "-" {
		return "the input"
	}
	return name
}

// showSample prints the first comments on standard error, so that the user can see whether the fields were understood.
func showSample(call *cli.Call, name string, sample []comments.Comment) {
	call.Progressf("")
	_, _ = fmt.Fprintf(call.Err, "%s begins with:\n", inputName(name))
	for _, c := range sample {
		_, _ = fmt.Fprintf(call.Err, "  at %v, by %s: %.60q\n", time.Duration(c.AtMS)*time.Millisecond, c.User, c.Text)
	}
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

		// The server names a comment by its index in the request. Users need its line in the file.
		for i := range response.Skipped {
			if s := &response.Skipped[i]; s.First < uint64(count-next) {
				at := next + int(s.First)
				s.First = b.lines[at]
				s.Excerpt = comments.Excerpt(b.objects(at, at+1))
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
			return fmt.Errorf("stopped at %s %d: %w", b.unit, b.lines[next], err)
		}
	}
}
