package track

import (
	"cmp"
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/format/comments"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// perCall is how many messages one call copies, so that the progress bar moves.
const perCall = 5000

type liveOptions struct {
	Connection `yaml:",inline"`

	Zero string `yaml:"zero" value:"TIME" help:"the moment at which the video begins, such as 2026-05-01T20:00:00Z, or in Unix milliseconds; required"`
	From string `yaml:"from" value:"TIME" help:"begin at this time (default: --zero)"`
	To   string `yaml:"to" value:"TIME" help:"end before this time (default: after the newest message)"`
}

// parseTimeFlag returns a flag's time in Unix milliseconds, or 0 if it is empty. It takes no duration such as 2h: that would
// give other positions whenever a copy is repeated, and so double the comments.
func parseTimeFlag(flag, text string) (int64, error) {
	if ms, err := strconv.ParseInt(text, 10, 64); text == "" || err == nil && ms >= comments.MinWrittenMS {
		return ms, nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if at, err := time.ParseInLocation(layout, strings.Replace(text, " ", "T", 1), time.Local); err == nil && at.UnixMilli() >= comments.MinWrittenMS {
			return at.UnixMilli(), nil
		}
	}
	return 0, ops.Usagef("%s %.80q: give a time such as 2026-05-01T20:00:00Z, or the milliseconds since 1970", flag, text)
}

func fromLive(ctx context.Context, call *cli.Call, o *liveOptions) error {
	zero, badZero := parseTimeFlag("--zero", o.Zero)
	from, badFrom := parseTimeFlag("--from", o.From)
	to, badTo := parseTimeFlag("--to", o.To)
	if err := cmp.Or(badZero, badFrom, badTo); err != nil {
		return err
	}
	if zero == 0 {
		return ops.Usagef("say when the video begins, such as --zero 2026-05-01T20:00:00Z")
	}

	c, err := o.connect(call, call.Args[0])
	if err != nil {
		return err
	}
	defer c.close()

	r := &report{positionUnit: "message"}
	err = c.copy(ctx, map[string]any{"source": protocol.Canonical(call.Args[1]), "zero_ms": zero, "from_ms": from, "to_ms": to, "limit": perCall}, r)
	if r.MissingBefore != 0 {
		call.Warnf("a part of the span may be missing: the messages before %d have left the history of %s; raise its retention before the next stream", r.MissingBefore, call.Args[1])
	}
	if err == nil && r.Imported+r.Duplicates+r.Skipped.Sum() == 0 {
		call.Warnf("%s has no messages in this span; check the times and their zone", call.Args[1])
	}
	return r.finish(call, err)
}

// copy repeats the call until it returns no cursor.
func (c *client) copy(ctx context.Context, request map[string]any, r *report) error {
	for {
		var response struct {
			comments.Totals
			MissingBefore uint64   `json:"missing_before"`
			Left          uint64   `json:"left"`
			Cursor        string   `json:"cursor"`
			Stopped       *refusal `json:"stopped"`
		}
		body, _ := json.Marshal(request) // strings and numbers always encode
		if err := c.post(ctx, "/comments/from-live", body, &response); err != nil {
			return err
		}

		r.Add(response.Totals)
		r.MissingBefore = max(r.MissingBefore, response.MissingBefore)
		if response.Cursor == "" {
			return nil
		}
		if response.Cursor != request["cursor"] {
			request["cursor"] = response.Cursor
			c.progressed()
		}

		done := r.Imported + r.Duplicates + r.Skipped.Sum()
		r.progress(c.call, done, done+response.Left)
		if response.Stopped != nil {
			if err := c.wait(ctx, response.Stopped); err != nil {
				return err
			}
		}
	}
}
