package room

import (
	"cmp"
	"fmt"
	"io"
	"reflect"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

func writeRooms(w io.Writer, rooms []service.Room) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "ROOM\tSHARD\tFIRST\tHEAD\tMEMBERS\tSIZE\tACTIVE\tSURVIVE") // Flush returns any error
	for _, r := range rooms {
		_, _ = fmt.Fprintf(t, "%s\t%d\t%d\t%d\t%d\t%s\t%s\t%s\n", operator.Printable(r.Room), r.Shard, r.First, r.Head, r.Members, human.Size(r.Bytes),
			human.Time(r.Active), r.Survives())
	}
	return t.Flush()
}

// writeList prints rows as JSON or as a table. If more is set, it adds that --limit has truncated
// them; with JSON, that goes to standard error.
func writeList[T any](c operator.Call, rows []T, more bool, table func(io.Writer, []T) error) error {
	const note = "there are more; raise --limit to see them"
	if c.JSON {
		if more {
			c.Warnf(note)
		}
		return ops.WriteJSON(c.Out, rows)
	}
	if err := table(c.Out, rows); err != nil || !more {
		return err
	}
	_, err := fmt.Fprintln(c.Out, note)
	return err
}

func writeRoom(w io.Writer, r service.Room) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	row := func(name string, format string, args ...any) {
		_, _ = fmt.Fprintf(t, "%s\t%s\n", name, fmt.Sprintf(format, args...)) // Flush returns any error
	}

	row("room", "%s", operator.Printable(r.Room))
	if r.Placement != "" {
		row("placement", "%s", operator.Printable(r.Placement))
		row("home", "%s", operator.Printable(cmp.Or(r.Home, "any region")))
	}
	row("shard", "%d, led by %s", r.Shard, cmp.Or(r.Leader, "nobody at the moment"))
	row("epoch", "%s", r.Epoch)
	row("history", "%d to %d, %s", r.First, r.Head, human.Size(r.Bytes))
	row("members", "%d", r.Members)
	row("created", "%s", human.Time(r.Created))
	row("active", "%s", human.Time(r.Active))

	if r.Survives() == rpc.SurviveNothing {
		row("survives the loss of", "no voter: its shard has only %d", r.Voters)
	} else {
		row("survives the loss of", "a %s", r.Survive)
	}
	switch r.RecoverySource {
	case "none":
		row("recovery point", "none: no replica in another region, and no backup since the room was created or recovered")
	case rpc.FromBackup:
		row("recovery point", "%s: the last backup", milliseconds(r.RecoveryPointMS))
	default:
		row("recovery point", "%s", milliseconds(r.RecoveryPointMS))
	}
	row("recovery time", "%s", milliseconds(r.RecoveryTimeMS))

	if r.Policy != nil {
		writePolicyRows(row, r.Room, r.Policy)
	}
	return t.Flush()
}

// writePolicyRows adds the policy that is in force in a room to the table of writeRoom.
func writePolicyRows(row func(name, format string, args ...any), room string, p *service.Policy) {
	row("policy", "%s", operator.Printable(p.Pattern))
	if messages, bytes := rpc.QuotaOf(p.Wire()); p.Keep == rpc.KeepForever && !protocol.IsFeed(room) {
		row("  retention", "forever, within a quota of %s and %s", human.Count(messages, "message", "messages"), human.Size(bytes))
	} else {
		row("  retention", "%s, %s, %s", human.Count(p.RetainMessages, "message", "messages"), human.Size(int64(p.RetainBytes)), milliseconds(p.RetainAgeMS))
	}
	row("  message size", "up to %s", human.Size(int64(p.MessageBytes)))
	row("  room rate", "%d/s, burst %d", p.PublishRate, p.PublishBurst)
	row("  user rate", "%d/s, burst %d, slow mode %s", p.UserRate, p.UserBurst, milliseconds(uint64(p.SlowModeMS)))
	row("  roster", "lists up to %s, presence events %s", human.Count(p.RosterLimit, "member", "members"), map[bool]string{true: "on", false: "off"}[p.PresenceEvents])

	row("  default verbs", "%s", cmp.Or(strings.Join(p.Verbs, ", "), "none; tokens grant access"))
	for _, list := range []struct {
		name  string
		users []string
	}{{"  owners", p.Owners}, {"  moderators", p.Moderators}} {
		if len(list.users) > 0 {
			row(list.name, "%s", operator.Printable(strings.Join(list.users, " ")))
		}
	}
	if p.Role != "" {
		row("  default role", "%s", p.Role)
	}
	row("  filter", "%s, from severity %d; moderation hook %s", cmp.Or(p.Filter, "enforce"), max(p.FilterSeverity, 1), cmp.Or(p.Hook, "off"))

	// The rows above cover the policy's fields up to "hook". Later fields are listed by name, if they are set.
	pastHook := false
	p.Each(func(name string, v reflect.Value) {
		if rules, ok := v.Interface().([]service.SpamRule); ok {
			for _, r := range rules {
				row("  "+name, "%s", operator.Printable(inline(reflect.ValueOf(r))))
			}
		} else if pastHook && isSet(v) {
			row("  "+name, "%s", operator.Printable(policyValue(name, v)))
		}
		pastHook = pastHook || name == "hook"
	})
	row("  deleted", "after %s without members, if it has no messages", milliseconds(p.IdleMS))
}

// policyValue formats a field of a policy. The end of its name gives the unit.
func policyValue(name string, v reflect.Value) string {
	if list, ok := v.Interface().([]string); ok {
		return strings.Join(list, ", ")
	}
	switch {
	case v.CanUint() && strings.HasSuffix(name, "_ms"):
		return milliseconds(v.Uint())
	case v.CanUint() && strings.HasSuffix(name, "_bytes"):
		return human.Size(v.Uint())
	}
	return fmt.Sprint(v)
}

func milliseconds(ms uint64) string { return human.Duration(time.Duration(ms) * time.Millisecond) }

func writeMessages(w io.Writer, messages []service.Message) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "SEQ\tTIME\tSENDER\tKIND\tTEXT") // Flush returns any error
	for _, m := range messages {
		text := operator.Printable(m.Text)
		if m.Danmaku != nil {
			text = fmt.Sprintf("(at %s) %s", time.Duration(m.Danmaku.AtMS)*time.Millisecond, text)
		}
		if m.ReplyTo != 0 {
			text = fmt.Sprintf("(answers %d) %s", m.ReplyTo, text)
		}
		if len(m.Data) > 0 {
			text += fmt.Sprintf(" (+%s of data)", human.Size(len(m.Data)))
		}
		switch {
		case m.Cleared:
			text = "(cleared the room) " + text
		case m.Purge == protocol.PurgeAll:
			text = "(deleted the room) " + text
		case m.Purge != "":
			text = fmt.Sprintf("(retracts all earlier messages of %s) %s", operator.Printable(m.Purge), text)
		case m.Retracts != 0:
			text = fmt.Sprintf("(retracts %d) %s", m.Retracts, text)
		case m.Gone != "":
			text = fmt.Sprintf("(%s)", operator.Printable(m.Gone))
		case m.Shadow:
			text += " (shadow)"
		}

		sender := operator.Printable(m.Sender)
		if m.Moderator {
			sender += " (moderator)"
		}
		if m.BackEnd {
			sender += " (back end)"
		}
		if m.Profile != nil && len(m.Profile.Badges) > 0 {
			sender += " [" + operator.Printable(strings.Join(m.Profile.Badges, " ")) + "]"
		}

		_, _ = fmt.Fprintf(t, "%d\t%s\t%s\t%s\t%s\n", m.Seq, human.Time(m.Time), sender, operator.Printable(m.Kind), text)
	}
	return t.Flush()
}
