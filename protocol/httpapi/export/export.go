// Package export streams a room's messages of a span of time as JSON Lines or CSV, or a track's
// comments as JSON Lines or XML, a page of history at a time. The server API, the admin API and
// "barrage room export" share it. It does not decide who may read a room.
package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

const (
	// retryTimeout is how long a page is retried while core does not respond. It outlasts an
	// election, and the move to another core node.
	retryTimeout = 20 * time.Second
	retryEvery   = 250 * time.Millisecond
	// The range of valid times, in Unix milliseconds. A time that is given in seconds by mistake is below year2000.
	year2000 = 946_684_800_000
	year9999 = 253_402_300_800_000
	// trackProbeMessages is how many of a room's last messages are read to find out whether it has become a track.
	trackProbeMessages = 100
)

// Read returns a page of history. A refusal is a *protocol.Error; any other error counts as temporary.
type Read func(context.Context, *wire.History) (*wire.Messages, error)

// A Query says what to export. Its tags make it the input of a route of package rest.
type Query struct {
	Room   string `path:"room"`
	FromMS uint64 `query:"from_ms" doc:"begin at this time, in Unix milliseconds; absent: at the oldest message"`
	ToMS   uint64 `query:"to_ms" doc:"end before this time; absent: after the newest message"`
	Format string `query:"format" doc:"jsonl (the default) or csv; for a track also comments (JSON Lines that can be imported) or xml (Bilibili's)"`
}

// Check refuses a query that cannot work, with a *protocol.Error.
func (q *Query) Check() error {
	if _, err := protocol.CanonicalRoom(q.Room); err != nil {
		return err
	}
	outside := func(ms uint64) bool { return ms != 0 && (ms < year2000 || ms >= year9999) }
	switch {
	case protocol.IsFeed(q.Room):
		return protocol.Errorf(protocol.BadArgument, "a moderation feed has text that was withheld, so it cannot be exported; export its room")
	case formats[cmp.Or(q.Format, JSONLines)] == nil:
		return protocol.Errorf(protocol.BadArgument, "format %.40q: use jsonl or csv, or for a track comments or xml", q.Format)
	case outside(q.FromMS) || outside(q.ToMS):
		return protocol.Errorf(protocol.BadArgument, "the span must be between the years 2000 and 9999; from_ms and to_ms count milliseconds since 1970, not seconds")
	case q.ToMS != 0 && q.ToMS <= q.FromMS:
		return protocol.Errorf(protocol.BadArgument, "the span must end after it begins")
	}
	return nil
}

// An Export has read its first page, and can be written once.
type Export struct {
	// MissingBefore is the seq of the oldest message in history, if the span may have had older
	// ones; otherwise it is 0.
	MissingBefore uint64

	query  Query
	read   Read
	format *format
	page   *wire.Messages
}

// Open reads the first page. The export ends with the message that is the newest one now.
func Open(ctx context.Context, read Read, q Query) (*Export, error) {
	if err := q.Check(); err != nil {
		return nil, err
	}

	first := &wire.History{Room: q.Room, TimeMs: q.FromMS}
	page, err := read(ctx, first)
	for try := 0; try < 3 && codeOf(err) == protocol.Trimmed; try++ { // the oldest message has just gone
		page, err = read(ctx, first)
	}
	switch code := codeOf(err); {
	case code == protocol.Trimmed:
		return nil, protocol.Errorf(protocol.Unavailable, "the room's oldest messages are being deleted; try again")
	case code == protocol.Unsupported:
		return nil, protocol.Errorf(protocol.Unavailable, "an export can begin at a time once the core nodes are upgraded; until then, leave the beginning out")
	case err != nil:
		return nil, err
	}

	e := &Export{query: q, read: read, format: formats[cmp.Or(q.Format, JSONLines)], page: page}
	e.MissingBefore = MissingBefore(page)

	// The room may have become a track later, so look at its newest messages too.
	if e.format.commentsOnly && onlyChat(page) {
		last, err := read(ctx, &wire.History{Room: q.Room, From: max(page.GetHead()-min(page.GetHead(), trackProbeMessages), page.GetFirst()), Epoch: page.GetEpoch()})
		if err != nil {
			return nil, err
		}
		if onlyChat(last) {
			return nil, protocol.Errorf(protocol.BadArgument, "the room is not a track: its messages have no position in a video; export them as messages, or copy them to a track")
		}
	}
	return e, nil
}

// MissingBefore takes the first page of a span. If the start of the span may have left the history, it returns the seq
// of the oldest message that remains, and otherwise 0.
func MissingBefore(page *wire.Messages) uint64 {
	// First is the oldest seq in history. TimeSeq is the first message of the span, or 0 if no start time was given.
	if page.GetFirst() > 1 && page.GetTimeSeq() <= page.GetFirst() {
		return page.GetFirst()
	}
	return 0
}

func visible(m *wire.Message) bool {
	return m.GetGone() == "" && !m.GetShadow() && m.GetRetracts() == 0 && m.GetPurge() == ""
}

// onlyChat reports whether a page has messages that members can see, but no comments.
func onlyChat(page *wire.Messages) bool {
	return slices.ContainsFunc(page.GetMessages(), visible) &&
		!slices.ContainsFunc(page.GetMessages(), func(m *wire.Message) bool { return m.GetDanmaku() != nil })
}

// Write writes the messages that members can see, with one call of w for each page. If the rest
// cannot be read, it writes a last line that says so, and returns the error.
func (e *Export) Write(ctx context.Context, w io.Writer) error {
	head := e.page.GetHead()
	epoch := e.page.GetEpoch()
	endMS := int64(cmp.Or(e.query.ToMS, math.MaxInt64))
	out := []byte(e.format.header)
	page := e.page

	// lastSeq is the last seq that was read. It starts just before the first message of the span.
	lastSeq := max(page.GetFirst(), page.GetTimeSeq(), 1) - 1
	done := false
	e.page = nil

	for ; ; out = out[:0] {
		for _, m := range page.GetMessages() {
			lastSeq = m.GetSeq()
			if lastSeq > head || m.GetTimeMs() >= endMS {
				done = true
				break
			}
			if visible(m) && (m.GetDanmaku() != nil || !e.format.commentsOnly) {
				out = e.format.message(out, m)
			}
		}

		done = done || lastSeq >= head
		if done {
			out = append(out, e.format.footer...)
		}
		if _, err := w.Write(out); err != nil || done {
			return err
		}

		var err error
		if page, err = e.next(ctx, lastSeq, epoch); err != nil {
			err = fmt.Errorf("the export is incomplete: it ends after message %d, because %w", lastSeq, err)
			_, _ = w.Write(e.format.truncated(nil, err.Error())) // the first error says more
			return err
		}
	}
}

// next reads the page that follows the seq afterSeq. It retries for as long as it is rate limited, and for up to
// retryTimeout while core is unavailable.
func (e *Export) next(ctx context.Context, afterSeq uint64, epoch string) (*wire.Messages, error) {
	for giveUp := time.Now().Add(retryTimeout); ; {
		page, err := e.read(ctx, &wire.History{Room: e.query.Room, From: afterSeq + 1, Epoch: epoch})
		if err == nil && len(page.GetMessages()) > 0 {
			if page.GetMessages()[0].GetSeq() == afterSeq+1 {
				return page, nil
			}
			err = &protocol.Error{Code: protocol.Trimmed}
		}

		wait := retryEvery
		refusal, _ := errors.AsType[*protocol.Error](err)
		switch code := codeOf(err); {
		case code == protocol.RateLimited:
			wait = max(time.Duration(refusal.RetryAfter)*time.Millisecond, time.Millisecond)
			giveUp = time.Now().Add(retryTimeout)
		case code == protocol.Trimmed:
			return nil, errors.New("the following messages have left the history meanwhile")
		case code == protocol.NotFound, code == protocol.EpochChanged:
			return nil, errors.New("the room was dropped meanwhile")
		case code != protocol.OK && code != protocol.Future && !code.Temporary(): // a replica that lags has no page, or says Future
			return nil, fmt.Errorf("the rest was refused: %w", err)
		case time.Now().After(giveUp):
			return nil, errors.New("core does not answer; try again")
		}

		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, errors.New("it was interrupted")
		}
	}
}

func codeOf(err error) protocol.Code {
	if refusal, ok := errors.AsType[*protocol.Error](err); ok {
		return refusal.Code
	}
	if err != nil {
		return protocol.Unavailable
	}
	return protocol.OK
}
