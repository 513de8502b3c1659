package room

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol"
	actions "github.com/barrage-im/barrage/protocol/action"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

type reasonOptions struct {
	operator.Options `yaml:",inline"`

	Reason string `yaml:"reason" help:"reason, which users can see"`
}

type retractOptions struct {
	reasonOptions `yaml:",inline"`

	Epoch string `yaml:"epoch" help:"epoch of the message, as barrage room history shows it; if the room has another one, nothing is removed"`
}

type sanctionOptions struct {
	reasonOptions `yaml:",inline"`

	For        time.Duration `yaml:"for" help:"how long the sanction lasts (default: until it is lifted)"`
	KeepLonger bool          `yaml:"keep_longer" help:"if a longer one is in force, keep it instead of replacing it"`
	Purge      bool          `yaml:"purge" help:"also remove all of the user's messages from the room; not with a pattern"`
}

// An outcome is the JSON that a moderation command prints.
type outcome struct {
	Room       string    `json:"room"`
	Action     string    `json:"action"`
	User       string    `json:"user,omitempty"`
	Until      time.Time `json:"until,omitzero"`
	Kept       bool      `json:"kept,omitempty"` // an earlier, longer sanction stays in force
	SlowModeMS uint64    `json:"slow_mode_ms,omitempty"`
	Retracts   uint64    `json:"retracts,omitempty"`
	Seq        uint64    `json:"seq,omitempty"` // of the message that retracts others
}

func mute(ctx context.Context, c operator.Call, o *sanctionOptions) error {
	return sanction(ctx, c, protocol.Mute, "can no longer publish", *o)
}

func ban(ctx context.Context, c operator.Call, o *sanctionOptions) error {
	return sanction(ctx, c, protocol.Ban, "is banned", *o)
}

// lift returns the handler of the command unmute or unban.
func lift(action, effect string) func(context.Context, operator.Call, *operator.Options) error {
	return func(ctx context.Context, c operator.Call, _ *operator.Options) error {
		room, user := c.Args[0], c.Args[1]
		definition, _ := rpc.ActionOf(action)
		kind := definition.Lifts

		// Core accepts lifting a sanction that does not exist, unless it is for a pattern. So check first, to warn of a typo.
		missing := !rpc.IsPattern(room) && service.LacksSanction(ctx, c.Core, room, user, kind)
		err := sanction(ctx, c, action, effect, sanctionOptions{})
		if err == nil && missing {
			c.Warnf("found no %s of %s to lift; check the spelling with: barrage room sanctions %s", kind, operator.Printable(user), operator.Printable(room))
		}
		return err
	}
}

// sanction imposes or lifts a sanction. The argument effect is for the output, such as "is banned" in
// "eve is banned in lobby".
func sanction(ctx context.Context, c operator.Call, action, effect string, o sanctionOptions) error {
	name, err := actions.KeepLonger(action, o.KeepLonger)
	if err != nil {
		return err
	}

	m := &rpc.Moderate{Room: c.Args[0], Action: name, User: c.Args[1], Reason: o.Reason, DurationMs: uint64(o.For.Milliseconds()), Purge: o.Purge}
	if o.For > 0 && m.DurationMs == 0 {
		m.DurationMs = 1 // 0 would mean no end
	}
	res, err := moderate(ctx, c, m)
	if err != nil {
		return err
	}

	result := outcome{Room: m.Room, Action: action, User: m.User}
	text := fmt.Sprintf("%s %s in %s", operator.Printable(m.User), effect, operator.Printable(m.Room))
	result.Until, result.Kept = service.SanctionEnd(m, res)
	if !result.Until.IsZero() {
		text += " until " + human.Time(result.Until)
	}
	if result.Kept {
		text += ", by an earlier " + action + " that lasts longer"
	}
	if m.Purge {
		result.Seq = res.GetSeq()
		text += "\n" + purged(result)
	}
	return c.Printf(result, "%s", text)
}

func purge(ctx context.Context, c operator.Call, o *reasonOptions) error {
	m := &rpc.Moderate{Room: c.Args[0], Action: protocol.Purge, User: c.Args[1], Reason: o.Reason}
	res, err := moderate(ctx, c, m)
	if err != nil {
		return err
	}
	result := outcome{Room: m.Room, Action: m.Action, User: m.User, Seq: res.GetSeq()}
	return c.Printf(result, "%s", purged(result))
}

// purged describes the result of a purge. A user can be muted or banned in a room that does not exist;
// then nothing is purged, and the seq is 0.
func purged(result outcome) string {
	if result.Seq == 0 {
		return operator.Printable(result.Room) + " does not exist at the moment, so it has no messages; held and blocked ones were removed"
	}
	return fmt.Sprintf("everything that %s wrote in %s was retracted by message %d", operator.Printable(result.User), operator.Printable(result.Room), result.Seq)
}

func retract(ctx context.Context, c operator.Call, o *retractOptions) error {
	seq, err := parseSeq(c.Args[1])
	if err != nil {
		return err
	}
	m := &rpc.Moderate{Room: c.Args[0], Action: protocol.Retract, Seq: seq, Reason: o.Reason}
	res, err := moderateIn(ctx, c, m, o.Epoch)
	if err != nil {
		return err
	}
	return c.Printf(outcome{Room: m.Room, Action: m.Action, Retracts: seq, Seq: res.GetSeq()},
		"message %d of %s was retracted by message %d", seq, operator.Printable(m.Room), res.GetSeq())
}

func parseSeq(text string) (uint64, error) {
	seq, err := strconv.ParseUint(text, 10, 64)
	if err != nil || seq == 0 {
		return 0, ops.Usagef("SEQ %q: give the number of a message, as barrage room history shows it", text)
	}
	return seq, nil
}

func slow(ctx context.Context, c operator.Call, _ *operator.Options) error {
	m := &rpc.Moderate{Room: c.Args[0], Action: protocol.Slow}
	mode := "the slow mode of its policy"
	if c.Args[1] != "off" {
		interval, err := human.ParseDuration(c.Args[1])
		if err != nil || interval < time.Millisecond {
			return ops.Usagef("INTERVAL %q: use a duration such as 5s, or off to return to the room's policy", c.Args[1])
		}
		m.DurationMs = uint64(interval.Milliseconds())
		mode = "a slow mode of " + milliseconds(m.DurationMs)
	}

	if _, err := moderate(ctx, c, m); err != nil {
		return err
	}
	return c.Printf(outcome{Room: m.Room, Action: m.Action, SlowModeMS: m.DurationMs}, "%s now has %s", operator.Printable(m.Room), mode)
}

// moderate sends one action, with the rank of an operator.
func moderate(ctx context.Context, c operator.Call, m *rpc.Moderate) (*rpc.Result, error) {
	return moderateIn(ctx, c, m, "" /* epoch */)
}

// moderateIn is moderate for an action whose seq is of a certain epoch.
func moderateIn(ctx context.Context, c operator.Call, m *rpc.Moderate, epoch string) (*rpc.Result, error) {
	// Ask first, because the action itself makes the user known. Lifting a sanction has its own warning.
	definition, _ := rpc.ActionOf(m.GetAction())
	actsOnUser := definition.Target == actions.User && definition.Lifts == "" && !rpc.IsPattern(m.GetRoom())
	unknownUser := actsOnUser && service.LacksUser(ctx, c.Core, m.GetRoom(), m.GetUser())

	res, err := service.Moderate(ctx, c.Core, m, epoch)
	if err != nil {
		return nil, err
	}

	// The note says that the room does not exist. The output of a purge already says so.
	switch note := service.NoteOn(m, res); {
	case note != "" && m.GetAction() != protocol.Purge:
		c.Warnf("%s", operator.Printable(note))
	case note == "" && unknownUser:
		c.Warnf("%s has no listed member and no message with the user id %s; if that is a display name, find the id with: barrage room history %[1]s",
			operator.Printable(m.GetRoom()), operator.Printable(m.GetUser()))
	}
	return res, nil
}

func sanctions(ctx context.Context, c operator.Call, _ *operator.Options) error {
	room := c.Args[0]
	if _, err := protocol.CanonicalRoom(room); err != nil && !rpc.IsPattern(room) {
		return &ops.UsageError{Err: err}
	}
	shown, err := service.ReadModeration(ctx, c.Core, room, "")
	if err != nil {
		return err
	}
	if c.JSON {
		return ops.WriteJSON(c.Out, shown)
	}
	return writeSanctions(c.Out, *shown)
}

func writeSanctions(w io.Writer, m service.Moderation) error {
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
		_, _ = fmt.Fprintf(t, "slow mode: each user may send one message every %s\n", milliseconds(uint64(m.SlowModeMS)))
	}
	return t.Flush()
}
