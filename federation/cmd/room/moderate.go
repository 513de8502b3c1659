package room

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/federation/view"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// sanction returns the subcommands mute, unmute, ban and unban.
func sanction(action string) func(*client, context.Context, []string) error {
	return func(c *client, ctx context.Context, args []string) error {
		m := &rpc.Moderate{Room: args[0], Action: action, User: args[1], Reason: c.Reason, DurationMs: uint64(c.For.Milliseconds()), Purge: c.Purge}
		if c.For > 0 && m.DurationMs == 0 {
			m.DurationMs = 1 // 0 would mean no end
		}
		if (action == protocol.Unmute || action == protocol.Unban) && (c.For > 0 || c.Reason != "") {
			return ops.Usagef("--for and --reason can only be used with mute and ban")
		}
		res, err := c.moderate(ctx, m)
		if err != nil {
			return err
		}
		said := map[string]string{
			protocol.Mute: "can no longer publish", protocol.Unmute: "may publish", protocol.Ban: "is banned", protocol.Unban: "may come back",
		}[action]
		end := ""
		if m.DurationMs > 0 {
			end = " until " + human.Time(time.UnixMilli(res.GetTimeMs()+int64(m.DurationMs)))
		}
		if _, err = fmt.Fprintf(c.stdout, "%s %s in %s%s\n", operator.Printable(m.User), said, operator.Printable(m.Room), end); err != nil || !m.Purge {
			return err
		}
		return c.purged(m, res)
	}
}

func (c *client) purge(ctx context.Context, args []string) error {
	m := &rpc.Moderate{Room: args[0], Action: protocol.Purge, User: args[1], Reason: c.Reason}
	res, err := c.moderate(ctx, m)
	if err != nil {
		return err
	}
	return c.purged(m, res)
}

// purged prints the result of a purge. A user can be banned in a room that does not exist;
// then nothing is purged, and the seq is 0.
func (c *client) purged(m *rpc.Moderate, res *rpc.Result) error {
	if res.GetSeq() == 0 {
		_, err := fmt.Fprintf(c.stdout, "%s does not exist at the moment, so it has no messages\n", operator.Printable(m.Room))
		return err
	}
	_, err := fmt.Fprintf(c.stdout, "everything that %s wrote in %s was retracted by message %d\n", operator.Printable(m.User), operator.Printable(m.Room), res.GetSeq())
	return err
}

func (c *client) retract(ctx context.Context, args []string) error {
	seq, err := strconv.ParseUint(args[1], 10, 64)
	if err != nil {
		return ops.Usagef("seq %q: give the number of the message, as history shows it", args[1])
	}
	res, err := c.moderate(ctx, &rpc.Moderate{Room: args[0], Action: protocol.Retract, Seq: seq, Reason: c.Reason})
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.stdout, "message %d of %s was retracted by message %d\n", seq, operator.Printable(args[0]), res.GetSeq())
	return err
}

func (c *client) slow(ctx context.Context, args []string) error {
	m := &rpc.Moderate{Room: args[0], Action: protocol.Slow}
	if args[1] != "off" {
		pause, err := time.ParseDuration(args[1])
		if err != nil || pause < time.Millisecond {
			return ops.Usagef("pause %q: use a duration such as 5s, or off for the value of the room's policy", args[1])
		}
		m.DurationMs = uint64(pause.Milliseconds())
	}
	if _, err := c.moderate(ctx, m); err != nil {
		return err
	}
	said := "the slow mode of its policy"
	if m.DurationMs > 0 {
		said = fmt.Sprintf("a slow mode of %s", milliseconds(m.DurationMs))
	}
	_, err := fmt.Fprintf(c.stdout, "%s now has %s\n", operator.Printable(m.Room), said)
	return err
}

// moderate sends one action, with the rank of an operator.
func (c *client) moderate(ctx context.Context, m *rpc.Moderate) (*rpc.Result, error) {
	if rpc.IsPattern(m.GetRoom()) {
		if err := rpc.CheckModerate(m); err != nil {
			return nil, &ops.UsageError{Err: err}
		}
	} else if _, err := protocol.CanonicalRoom(m.GetRoom()); err != nil {
		return nil, &ops.UsageError{Err: err}
	}
	if err := protocol.CheckModeration(m.GetAction(), m.GetUser(), m.GetPurge(), m.GetSeq(), m.GetDurationMs(), m.GetReason()); err != nil {
		return nil, &ops.UsageError{Err: err}
	}
	res, err := c.rpc.ModerateRoom(ctx, m)
	if err != nil {
		return nil, err
	}
	if code := protocol.Code(res.GetResult().GetCode()); code != protocol.OK {
		return nil, &protocol.Error{Code: code, Message: cmp.Or(res.GetMessage(), "core refused this")}
	}
	return res.GetResult(), nil
}

func (c *client) sanctions(ctx context.Context, args []string) error {
	room := args[0]
	if _, err := protocol.CanonicalRoom(room); err != nil && !rpc.IsPattern(room) {
		return &ops.UsageError{Err: err}
	}
	m, err := c.rpc.RoomModeration(ctx, &rpc.HeadRequest{Room: room})
	if err != nil {
		return err
	}
	shown := view.OfModeration(room, m)
	if c.Output == "json" {
		return ops.WriteJSON(c.stdout, shown)
	}
	return writeSanctions(c.stdout, shown)
}

func writeSanctions(w io.Writer, m view.Moderation) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "USER\tACTION\tUNTIL\tBY\tREASON") // Flush returns any error
	for _, s := range m.Sanctions {
		until := "no end"
		if s.Until != nil {
			until = human.Time(*s.Until)
		}
		action := operator.Printable(s.Action)
		if s.Rooms != "" {
			action += " in " + operator.Printable(s.Rooms)
		}
		_, _ = fmt.Fprintf(t, "%s\t%s\t%s\t%s (%s)\t%s\n", operator.Printable(s.User), action, until, operator.Printable(s.By), s.Rank, operator.Printable(s.Reason))
	}
	if m.SlowModeMS > 0 {
		_, _ = fmt.Fprintf(t, "slow mode: each user may send one message in %s\n", milliseconds(uint64(m.SlowModeMS)))
	}
	return t.Flush()
}
