package restore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/sanction"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxAhead allows for a time that was read from the clock of another machine.
const maxAhead = time.Minute

// ParseTime reads the time at which a restored cluster resumes: "now" or "", "2026-03-01T12:00:00Z", or "backup". The
// last gives the zero time, with which each shard resumes where its source has stopped.
func ParseTime(text string, now time.Time) (time.Time, error) {
	switch text {
	case "", "now":
		return now, nil
	case "backup":
		return time.Time{}, nil
	}

	parsed, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return time.Time{}, fmt.Errorf("%.40q is not a time: use now, backup, or a time with its zone, such as %s", text, human.Time(now))
	}
	if parsed.After(now.Add(maxAhead)) {
		return time.Time{}, fmt.Errorf("%s is in the future, so messages would expire early: use an earlier time, or correct this machine's clock, which shows %s", text, human.Time(now))
	}
	return parsed, nil
}

// Expired is what has run out between the time of the sources and the time at which the cluster resumes.
type Expired struct {
	Rooms     uint64 `json:"rooms"` // that lose messages
	Messages  uint64 `json:"messages"`
	Sanctions uint64 `json:"sanctions"`
}

// ResumeAt sets the wall-clock time at which the new cluster resumes, and counts what has expired by then.
func (p *Plan) ResumeAt(ctx context.Context, at time.Time) error {
	p.Time = at
	p.Expired = Expired{}
	if at.IsZero() {
		return nil
	}

	controlTime := p.control().wallClock.LogTimeMS(at.UnixMilli())
	for _, stored := range p.control().state.GetSanctions().GetSanctions() {
		if sanction.HasEnded(stored, controlTime) {
			p.Expired.Sanctions++
		}
	}

	for _, choice := range p.Shards[1:] {
		expiry := room.NewExpiry(choice.settings.wallClock.LogTimeMS(at.UnixMilli()), p.control().state.GetLevel(), p.policies())
		if err := countExpired(ctx, choice, expiry); err != nil {
			return fmt.Errorf("shard %d: %w", choice.ID, err)
		}

		p.Expired.Rooms += expiry.Rooms
		p.Expired.Messages += expiry.Messages
		p.Expired.Sanctions += expiry.Sanctions
	}
	return nil
}

// countExpired reads each source of a shard once.
func countExpired(ctx context.Context, choice Choice, expiry *room.Expiry) error {
	if choice.history == choice.settings {
		return choice.history.each(ctx, func(key, value []byte) error {
			return errors.Join(expiry.AddHistory(key, value), expiry.AddSetting(key, value))
		})
	}

	if choice.history != nil {
		if err := choice.history.each(ctx, expiry.AddHistory); err != nil {
			return err
		}
	}
	return choice.settings.each(ctx, expiry.AddSetting)
}

// policies returns the policies of the new cluster. The copy in a room shard may be newer than control's table.
func (p *Plan) policies() *rpc.Policies {
	newest := p.control().state.GetPolicies()
	for _, choice := range p.Shards[1:] {
		if choice.settings.policies.GetVersion() > newest.GetVersion() {
			newest = choice.settings.policies
		}
	}
	return newest
}

// DescribeTime says when the cluster resumes, and what expires because of that.
func (p *Plan) DescribeTime() string {
	if p.Time.IsZero() {
		return "The cluster resumes at the time of its sources: messages and sanctions have as much time left as they had then."
	}

	var expired []string
	if p.Expired.Messages > 0 {
		expired = append(expired, human.Count(p.Expired.Messages, "message", "messages")+" in "+human.Count(p.Expired.Rooms, "room", "rooms"))
	}
	if p.Expired.Sanctions > 0 {
		expired = append(expired, human.Count(p.Expired.Sanctions, "sanction", "sanctions"))
	}

	text := "The cluster resumes at " + human.Time(p.Time) + ". "
	if len(expired) == 0 {
		return text + "No message or sanction has expired by then."
	}
	return text + "Expired by then, and removed when the node starts: " + strings.Join(expired, ", and ") + ".\n" +
		"To keep that, restore with --time backup (barrage serve: --restore-time backup)."
}
