package placement

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// row writes one line of a table. Its errors show when the table is flushed.
func row(table *tabwriter.Writer, cells ...any) {
	texts := make([]string, len(cells))
	for i, cell := range cells {
		texts[i] = operator.Printable(cmp.Or(fmt.Sprint(cell), "-"))
	}
	fmt.Fprintln(table, strings.Join(texts, "\t"))
}

func writeList(w io.Writer, all []service.Placement) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	row(table, "PLACEMENT", "HOME", "REGIONS", "VOTERS", "SHARDS", "GOAL", "SURVIVES", "STATE")
	for _, p := range all {
		row(table, p.Name, cmp.Or(p.Home, "any"), cmp.Or(strings.Join(p.Regions, ","), "all"), voters(p.Voters), len(p.Shards), p.Goal, p.Survives, state(&p))
	}
	return table.Flush()
}

func printPlacement(c operator.Call, p *service.Placement) error {
	return c.Print(p, func(w io.Writer) error {
		table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
		row(table, "placement", p.Name)
		row(table, "rooms", rooms(p))
		row(table, "home", cmp.Or(p.Home, "any region"))
		row(table, "survives", fmt.Sprintf("%s (goal: %s)", cmp.Or(p.Survives, "-"), p.Goal))
		row(table, "voters", voters(p.Voters))
		row(table, "learners", p.Learners)
		row(table, "stored", stored(p))
		row(table, "state", state(p))
		if len(p.Details) > 0 {
			row(table)
			row(table, "SHARD", "ROOMS", "SIZE", "SURVIVES", "LEADER", "VOTERS", "LEARNERS")
		}
		for _, s := range p.Details {
			if len(s.Voters) == 0 {
				row(table, s.Shard, "?", "?", s.Survives, "", "no replica answers", "")
				continue
			}
			row(table, s.Shard, s.Rooms, human.Size(s.Bytes), s.Survives, s.Leader, nodes(s.Voters), nodes(s.Learners))
		}
		return table.Flush()
	})
}

func voters(n uint32) string {
	if n == 0 {
		return "all"
	}
	return fmt.Sprint(n)
}

func nodes(all []service.PlacedNode) string {
	var texts []string
	for _, n := range all {
		texts = append(texts, fmt.Sprintf("%s (%s)", n.Node, n.Region))
	}
	return strings.Join(texts, ", ")
}

func rooms(p *service.Placement) string {
	all := p.Patterns
	if p.Name == rpc.DefaultPlacement {
		all = append(all, "all without a policy")
	}
	return cmp.Or(strings.Join(all, ", "), fmt.Sprintf("none yet; add some with barrage placement set %s --rooms PATTERN", p.Name))
}

func stored(p *service.Placement) string {
	switch regions := strings.Join(p.Regions, ", "); {
	case regions == "":
		return "in any region"
	case p.Confined == nil:
		return "not yet only in " + regions
	default:
		return fmt.Sprintf("only in %s since %s", regions, human.Time(*p.Confined))
	}
}

func state(p *service.Placement) string {
	switch left := remainingWork(p); {
	case p.Paused:
		return cmp.Or(left, "in place; changes are paused") // the steps say that they are paused
	case p.Blocked:
		return "blocked: " + left
	default:
		return cmp.Or(left, "in place")
	}
}
