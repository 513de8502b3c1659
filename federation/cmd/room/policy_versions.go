package room

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// versionArgs parses up to two versions. Those that are not given are nil.
func versionArgs(args []string) (versions [2]*uint64, _ error) {
	for i, arg := range args {
		n, err := strconv.ParseUint(arg, 10, 64)
		if err != nil {
			return versions, ops.Usagef("%.40q is not a version; barrage room policy history lists them", arg)
		}
		versions[i] = &n
	}
	return versions, nil
}

func policyHistory(ctx context.Context, c operator.Call, _ *operator.Options) error {
	all, err := service.ReadPolicyHistory(ctx, c.Core)
	if err != nil {
		return err
	}
	return c.Print(all, func(w io.Writer) error {
		table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
		fmt.Fprintln(table, "VERSION\tTIME\tPOLICIES\tACTOR")
		for _, v := range all.Versions {
			when := "-"
			if v.Time != nil {
				when = human.Time(*v.Time)
			}
			fmt.Fprintf(table, "%d\t%s\t%d\t%s\n", v.Version, when, v.Count, operator.Printable(cmp.Or(v.Actor, "-")))
		}
		return table.Flush()
	})
}

func diffPolicies(ctx context.Context, c operator.Call, _ *operator.Options) error {
	versions, err := versionArgs(c.Args)
	if err != nil {
		return err
	}
	diff, err := service.DiffPolicyVersions(ctx, c.Core, versions[0], versions[1])
	if err != nil {
		return err
	}
	var b strings.Builder
	for _, d := range diff.Changes {
		fmt.Fprintf(&b, "\n%s %q (position %d)", d.Change, d.Pattern, cmp.Or(d.ToPosition, d.FromPosition))
		for _, k := range d.Keys {
			fmt.Fprintf(&b, "\n  %s: %s -> %s", k.Key, operator.Printable(cmp.Or(k.From, "unset")), operator.Printable(cmp.Or(k.To, "unset")))
		}
	}
	return c.Printf(diff, "version %d -> %d%s", diff.From, diff.To, cmp.Or(b.String(), ": no difference"))
}
