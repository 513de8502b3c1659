package spec

import (
	"cmp"
	"fmt"
	"slices"
)

// DefaultPlacement has the rooms whose policy names no placement.
const DefaultPlacement = "default"

// Limits of a placement, as in core.
const (
	maxPlacementShards   = 256
	maxPlacementLearners = 8
)

// A Placement says where the rooms of the policies that name it are stored.
type Placement struct {
	Name     string   `yaml:"name" help:"name that policies refer to; the placement named default has all other rooms, and uses core.home and core.survive"`
	Home     string   `yaml:"home" help:"region of the leaders; empty: any"`
	Survive  string   `yaml:"survive" help:"region: the voters are in three regions or more; zone: they are in the home region; empty: region"`
	Regions  []string `yaml:"regions" help:"the only regions that may store its rooms; empty: all"`
	Voters   int      `yaml:"voters" help:"voters per shard: 3, 5 or 7; 0 means 3"`
	Learners int      `yaml:"learners" help:"copies of each shard outside the home region, without a vote"`
	Shards   int      `yaml:"shards" help:"number of shards; shards are split to reach it, and never merged"`
}

// FullPlacements returns the placements with the values that follow from other keys.
func (f *Fleet) FullPlacements() (all []Placement) {
	for _, p := range f.Placements {
		if p.Name == DefaultPlacement {
			p.Home = f.Core.Home
			p.Survive = f.Core.Survive
		}
		p.Survive = cmp.Or(p.Survive, "region")
		p.Voters = cmp.Or(p.Voters, 3)
		all = append(all, p)
	}
	return all
}

// placements checks the values. Whether there are enough nodes is a question for the plan.
func (c *checker) placements() {
	seen := map[string]bool{}
	for i, p := range c.f.FullPlacements() {
		key := fmt.Sprintf("placements[%d]", i)
		written := c.f.Placements[i] // without the defaults

		c.name(key+".name", p.Name, "")
		if seen[p.Name] {
			c.bad(key+".name", "there is already a placement %q; choose another name", p.Name)
		}
		seen[p.Name] = true

		switch {
		case p.Name == DefaultPlacement && written.Home+written.Survive != "":
			c.bad(key, "the home and the goal of default are core.home and core.survive: set them there")
		case p.Home != "" && c.f.Region(p.Home) == nil:
			c.bad(key+".home", "there is no region %q%s", p.Home, c.suggestRegion(p.Home))
		case p.Home != "" && len(p.Regions) > 0 && !slices.Contains(p.Regions, p.Home):
			c.bad(key+".regions", "the home %s must be one of them", p.Home)
		case p.Survive != "region" && p.Survive != "zone":
			c.bad(key+".survive", "%q: use region or zone", p.Survive)
		}

		for j, r := range p.Regions {
			if c.f.Region(r) == nil {
				c.bad(fmt.Sprintf("%s.regions[%d]", key, j), "there is no region %q%s", r, c.suggestRegion(r))
			}
		}

		if !slices.Contains([]int{3, 5, 7}, p.Voters) {
			c.bad(key+".voters", "%d: use 3, 5 or 7", p.Voters)
		}
		if p.Learners > maxPlacementLearners {
			c.bad(key+".learners", "%d: use 0 to %d", p.Learners, maxPlacementLearners)
		}
		if p.Shards > maxPlacementShards {
			c.bad(key+".shards", "%d: use 0 to %d", p.Shards, maxPlacementShards)
		}
	}
}
