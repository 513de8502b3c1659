package restore

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Plan says which source each shard comes from.
type Plan struct {
	Shards   []Choice `json:"shards"`  // control first
	Missing  []string `json:"missing"` // what the new cluster will lack
	Warnings []string `json:"warnings,omitempty"`

	clusters []string // the line of descent, the oldest first
}

// A Choice names the sources of one shard.
type Choice struct {
	ID           uint32    `json:"id"`
	History      string    `json:"history_from,omitempty"` // empty: there is none
	HistoryTime  time.Time `json:"history_time,omitzero"`
	Settings     string    `json:"settings_from"`
	SettingsTime time.Time `json:"settings_time"`
	Counts

	history, settings *Part
}

// NewPlan chooses the newest history and the newest settings of each shard.
func NewPlan(sources []*Source, now time.Time) (*Plan, error) {
	newest := slices.MaxFunc(sources, func(a, b *Source) int { return cmp.Compare(len(a.RenewedFrom), len(b.RenewedFrom)) })
	p := &Plan{clusters: append(slices.Clone(newest.RenewedFrom), newest.Cluster)}
	if slices.ContainsFunc(sources, func(s *Source) bool {
		return !slices.Contains(p.clusters, s.Cluster) || len(s.Shards) != len(newest.Shards)
	}) {
		return nil, unrelated(sources)
	}
	for i := range newest.Shards {
		if err := p.choose(sources, i); err != nil {
			return nil, err
		}
	}
	p.describe(now)
	for _, s := range sources {
		if s.Cluster != newest.Cluster {
			p.Warnings = append(p.Warnings, s.Name+" is from before an earlier restore. Sources are not merged: its settings are not used, even those that the earlier restore has lost")
		}
	}
	return p, nil
}

func unrelated(sources []*Source) error {
	text := "these sources belong to different clusters, which cannot be mixed; name only those of one:"
	for _, s := range sources {
		text += fmt.Sprintf("\n  cluster %s: %s, %s, %s", s.Cluster, s.Name, human.Time(s.Shards[0].Time), human.Count(s.Total().Rooms, "room", "rooms"))
	}
	return errors.New(text)
}

// Total adds up the counts of all shards.
func (s *Source) Total() Counts {
	total := s.Shards[0].Counts
	for _, p := range s.Shards[1:] {
		total.Rooms, total.Messages = total.Rooms+p.Rooms, total.Messages+p.Messages
		total.Sanctions, total.Audit = total.Sanctions+p.Sanctions, total.Audit+p.Audit
	}
	return total
}

// choose adds the choice for the i-th shard.
func (p *Plan) choose(sources []*Source, i int) error {
	c := Choice{ID: sources[0].Shards[i].ID}
	var problems []string
	for _, s := range sources {
		part := s.Shards[i]
		if part.Problem != "" {
			problems = append(problems, fmt.Sprintf("shard %d of %s cannot be used: %s", c.ID, s.Name, part.Problem))
			continue
		}
		if p.better(part, c.settings) {
			c.settings = part
		}
		if s.Content == backup.All && c.ID != shards.ControlID && p.better(part, c.history) {
			c.history = part
		}
	}
	if c.settings == nil {
		return fmt.Errorf("%s; add a backup, or the directory of another node", strings.Join(problems, "; "))
	}
	p.Warnings = append(p.Warnings, problems...)
	c.Settings, c.SettingsTime, c.Counts = c.settings.source.Name, c.settings.Time, c.settings.Counts
	if h := c.history; h != nil {
		c.History, c.HistoryTime, c.Rooms, c.Messages = h.source.Name, h.Time, h.Rooms, h.Messages
	}
	if part := cmp.Or(c.history, c.settings); part.Differs {
		p.Warnings = append(p.Warnings, fmt.Sprintf("shard %d of %s differed from the other replicas: prefer another source", c.ID, part.source.Name))
	}
	p.Shards = append(p.Shards, c)
	return nil
}

// better reports whether a has more than b, which may be nil. Within a cluster, that is the rule of Raft's elections, so
// clocks decide only between equal parts.
func (p *Plan) better(a, b *Part) bool {
	if b == nil || a.Differs != b.Differs {
		return b == nil || b.Differs
	}
	life := func(x *Part) int { return slices.Index(p.clusters, x.source.Cluster) }
	return cmp.Or(cmp.Compare(life(a), life(b)), cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index), a.Time.Compare(b.Time)) > 0
}

// describe says what will be missing.
func (p *Plan) describe(now time.Time) {
	after := func(t time.Time) string {
		return fmt.Sprintf("after %s (%s ago)", human.Time(t), human.Duration(max(now.Sub(t), 0).Round(time.Second)))
	}
	history := slices.MinFunc(p.Shards[1:], func(a, b Choice) int { return a.HistoryTime.Compare(b.HistoryTime) })
	settings := slices.MinFunc(p.Shards, func(a, b Choice) int { return a.SettingsTime.Compare(b.SettingsTime) })
	if history.history == nil {
		p.Missing = append(p.Missing, "all messages and waiting webhook events of shards without history: their sources have only settings")
	} else {
		p.Missing = append(p.Missing, "messages "+after(history.HistoryTime)+", even if they were acknowledged",
			"messages that are past their retention by now: the node deletes them when it starts")
	}
	p.Missing = append(p.Missing, "sanctions, policies, word lists and other changes "+after(settings.SettingsTime))
	if slices.ContainsFunc(p.Shards, func(c Choice) bool { return c.history != nil }) {
		p.Missing = append(p.Missing, "retractions and erasures after that time: their text is visible again, unless --erase names its authors")
	}
	for _, r := range p.control().state.GetRegions() {
		if r.GetState() != rpc.RegionActive {
			p.Warnings = append(p.Warnings, fmt.Sprintf("region %s will be %s, as it was then: see barrage region", r.GetName(), r.GetState()))
		}
	}
}

func (p *Plan) control() *Part { return p.Shards[0].settings }
