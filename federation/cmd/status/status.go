// Package status is the command "barrage status".
package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// Command returns the command "barrage status".
func Command() *cli.Command {
	return &cli.Command{
		Name: "status", Summary: "Show what users experience in each region, and list the cluster's problems",
		About: `
CANNOT ENTER and CANNOT SPEAK count the people who have lately tried, and have not succeeded
since. The times cover the last 15 seconds. Symptoms come before their possible causes, and each
has a runbook. The command needs one core node that responds, but no quorum and no federation
process. Without --check, it exits with 0 even if there are problems.`,
		Examples: "barrage status\nbarrage status --check -o json",
		Action:   operator.Do(options{Options: operator.Defaults()}, show),
	}
}

type options struct {
	operator.Options `yaml:",inline"`

	Check bool `yaml:"check" help:"exit with 1 if there is a problem, or if the service of a region is unknown"`
}

func show(ctx context.Context, c operator.Call, opts *options) error {
	st, err := c.Core.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}

	summary := problem.Summarize(st, time.Now())
	err = c.Print(summary, func(w io.Writer) error {
		_, err := io.WriteString(w, formatService(summary.Service)+format(survey.WithRelayed(st), summary))
		return err
	})
	if err == nil && opts.Check && !summary.Healthy() {
		return errors.New("the cluster has a problem, or the service of a region is unknown")
	}
	return err
}

// formatService returns a table with one row for each region.
func formatService(regions []experience.RegionService) string {
	if len(regions) == 0 {
		return "service   " + experience.Unknown + "\n"
	}

	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "REGION\tSERVICE\tUSERS\tCANNOT ENTER\tCANNOT SPEAK\tACK P90\tCHAT AGE P90")
	for _, region := range regions {
		fmt.Fprintf(table, "%s\t%s\t", operator.Printable(region.Region), region.State)
		if region.State == experience.Unknown && region.Users == 0 {
			fmt.Fprintln(table, "-\t-\t-\t-\t-")
			continue
		}

		fmt.Fprintf(table, "%d\t%s\t%s\t", region.Users, formatTurnout(region.Entering), formatTurnout(region.Speaking))
		fmt.Fprintf(table, "%s\t%s\n", formatMS(region.AckMS), formatMS(region.AgeMS))
	}

	_ = table.Flush() // a strings.Builder never fails
	return text.String() + "\n"
}

// formatTurnout returns a cell such as "7 of 20 (token)", or a dash if nobody has tried.
func formatTurnout(people experience.Turnout) string {
	if people.Tried == 0 {
		return "-"
	}

	text := fmt.Sprintf("%d of %d", people.Failed, people.Tried)
	if people.Failed > 0 && people.Refusal != "" {
		text += " (" + operator.Printable(people.Refusal) + ")"
	}
	return text
}

func formatMS(ms uint32) string {
	if ms == 0 {
		return "-"
	}
	return (time.Duration(ms) * time.Millisecond).String()
}

func format(st *rpc.ClusterStatusResponse, s problem.Summary) string {
	var b strings.Builder
	fmt.Fprintf(&b, "cluster   %s\n", cmp.Or(s.Cluster, "-"))
	fmt.Fprintf(&b, "nodes     %d of %d reachable\n", len(st.GetNodes()), len(st.GetNodes())+len(st.GetUnreachable()))
	fmt.Fprintf(&b, "edges     %d\n", len(st.GetState().GetEdges()))
	fmt.Fprintf(&b, "survives  %s\n", s.Survives)
	for _, row := range s.Service {
		if !rpc.InActiveRegion(st.GetState(), row.Region) {
			fmt.Fprintf(&b, "region    %s\n", operator.Printable(describeOutOfService(st.GetState(), row.Region)))
		}
	}
	if s.Drill != nil {
		fmt.Fprintf(&b, "drill     %s\n", operator.Printable(s.Drill.String()))
	}
	for _, change := range s.Changes {
		fmt.Fprintf(&b, "changing  %s\n", operator.Printable(change))
	}
	b.WriteString("\n")

	if s.Healthy() {
		return b.String() + "no problems\n"
	}
	if len(s.Problems) == 0 {
		return b.String() + "the service is unknown: a region has no edge, or some edges or core nodes are not upgraded yet\n"
	}

	fmt.Fprintf(&b, "%s:\n", human.Count(len(s.Problems), "problem", "problems"))
	for _, p := range s.Problems {
		if p.Source != "" && p.Region != "" {
			p.Source += " (" + p.Region + ")"
		}
		if p.Drill {
			p.Cause += " (caused by the drill)"
		}
		fmt.Fprintf(&b, "- %s\n  %s\n", operator.Printable(p.String()), p.Runbook)
	}
	return b.String()
}

// describeOutOfService explains why a region that may be healthy has no users.
func describeOutOfService(state *rpc.ControlState, name string) string {
	region := rpc.RegionOf(state, name)
	text := region.GetName() + " is " + region.GetState()
	if region.GetReason() != "" {
		text += " (" + region.GetReason() + ")"
	}

	hasEdges := slices.ContainsFunc(state.GetEdges(), func(edge *rpc.Edge) bool { return edge.GetRegion() == name })
	effect := "so it gets no clients"
	switch {
	case hasEdges && !survey.HasActiveEdge(state):
		effect = "but its edges accept clients, because no active region has an edge"
	case region.GetState() == rpc.RegionDraining:
		effect = "so its clients move as far as other regions have spare capacity"
	}
	return fmt.Sprintf("%s, %s; barrage region return %s ends that", text, effect, region.GetName())
}
