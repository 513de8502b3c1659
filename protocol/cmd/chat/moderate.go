package chat

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

// moderate executes a moderator's command in the current room. In a moderation feed it
// applies to the room that the moderation feed belongs to.
func (t *talk) moderate(ctx context.Context, action, rest string) error {
	room, err := t.current()
	if err != nil {
		return err
	}
	name := room.Name()
	if moderatedRoom, ok := protocol.FeedOf(name); ok {
		name = moderatedRoom
	}

	m, err := parse(action, rest)
	if err != nil {
		return err
	}
	result, err := t.client.Moderate(ctx, name, m)
	if refusal, ok := errors.AsType[*protocol.Error](err); ok && refusal.Message != "" {
		return errors.New(refusal.Message)
	}
	if err != nil {
		return err
	}

	if id := t.authors.idOfName(m.User); id != "" {
		defer t.screen.note("warning: %s is a display name, and commands need the user id, which is %s", clean(m.User), clean(id))
	}

	switch end := untilText(result.Until); action {
	case protocol.Mute:
		t.screen.note("%s is muted%s", clean(m.User), end)
	case protocol.Ban:
		t.screen.note("%s is banned%s", clean(m.User), end)
	case protocol.Unmute:
		t.screen.note("%s is no longer muted", clean(m.User))
	case protocol.Unban:
		t.screen.note("%s is no longer banned", clean(m.User))
	case protocol.Approve:
		t.screen.note("published in %s", clean(name))
	case protocol.Slow:
		if m.Duration == 0 {
			t.screen.note("slow mode is reset to the room's policy")
		} else {
			t.screen.note("each user may send one message every %s", human.Duration(m.Duration))
		}
	}
	return nil
}

var startsWithNumber = regexp.MustCompile(`^[-+.]?\d`)

// parse reads the arguments of a moderator's command.
// Examples are "42 spam" for /retract, "5s" for /slow, and "ann 10m spam" for /mute.
func parse(action, rest string) (client.Moderation, error) {
	m := client.Moderation{Action: action}
	first, rest, _ := strings.Cut(rest, " ")
	rest = strings.TrimSpace(rest)

	switch action {
	case protocol.Retract, protocol.Approve:
		seq, err := strconv.ParseUint(strings.TrimPrefix(first, "#"), 10, 64)
		if err != nil || seq == 0 {
			return m, fmt.Errorf("add the number of a message: /%s 42", action)
		}
		m.Seq = seq
		m.Reason = rest
		if action == protocol.Approve {
			m.Reason = ""
		}
	case protocol.Slow:
		if first == "off" {
			return m, nil
		}
		interval, err := human.ParseDuration(first)
		if err != nil || interval <= 0 {
			return m, errors.New("add the interval between messages: /slow 5s, or /slow off")
		}
		m.Duration = interval
	default:
		if first == "" {
			return m, fmt.Errorf("add a user: /%s USER", action)
		}
		m.User = first
		if action == protocol.Unmute || action == protocol.Unban {
			return m, nil
		}
		if action == protocol.Purge {
			m.Reason = rest
			return m, nil
		}

		m.Reason = rest
		word, reason, _ := strings.Cut(rest, " ")
		if !startsWithNumber.MatchString(word) {
			return m, nil
		}

		// Taking a mistyped duration for the reason would make the sanction permanent.
		duration, err := human.ParseDuration(word)
		if err != nil || duration <= 0 {
			return m, fmt.Errorf("%q is not a duration: use one such as 30s, 10m, 2h or 14d. For a %s without an end, begin the reason with a word", word, action)
		}
		m.Duration = duration
		m.Reason = strings.TrimSpace(reason)
	}
	return m, nil
}

// sanction tells the user about a mute or its end. A ban is shown by roomState, because
// it ends the room.
func (t *talk) sanction(s client.Sanction) {
	switch s.Action {
	case protocol.Mute:
		t.screen.note("you are muted in this room%s%s", untilText(s.Until), because(s.Reason))
	case protocol.Unmute:
		t.screen.note("you are no longer muted")
	}
}

func (t *talk) denial(d client.Denial) {
	t.screen.note("your held message was denied%s", because(d.Reason))
}

func untilText(end time.Time) string {
	if end.IsZero() {
		return ""
	}
	return " until " + human.Time(end)
}

func because(reason string) string {
	if reason == "" {
		return ""
	}
	return ": " + clean(reason)
}
