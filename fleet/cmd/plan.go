package cmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/fleet/gitops/change"
	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/reach"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// planFlags say how to reach the repository, the clusters and core. The commands plan, rollout and rollback share them.
type planFlags struct {
	Remote     remote            `yaml:",inline"`
	Kubeconfig string            `yaml:"kubeconfig" value:"FILE" help:"kubeconfig file with the contexts of the clusters; empty: the default one"`
	Operator   reach.Certificate `yaml:",inline"`
	Lost       []string          `yaml:"lost" value:"CLUSTER,..." help:"removed clusters that are gone for good; nothing waits for them"`
}

func defaultPlan() planFlags {
	return planFlags{Operator: reach.Certificate{TLS: operator.Defaults().TLS}}
}

func (o planFlags) access() controller.Access {
	return controller.Access{Kubeconfig: o.Kubeconfig, OperatorTLS: o.Operator.TLS, Lost: o.Lost}
}

// showPlanFlags are the flags of plan.
type showPlanFlags struct {
	Plan   planFlags `yaml:",inline"`
	Output string    `yaml:"output" short:"o" value:"FORMAT" help:"table, json, or markdown for a pull request"`
}

func defaultShowPlan() showPlanFlags { return showPlanFlags{Plan: defaultPlan(), Output: "table"} }

func showPlan(ctx context.Context, call *cli.Call, o *showPlanFlags) error {
	if !slices.Contains([]string{"table", "json", "markdown"}, o.Output) {
		return ops.Usagef("--output %.80q: use table, json or markdown", o.Output)
	}

	plan, err := o.makePlan(ctx, call)
	switch {
	case o.Output == "markdown":
		// The Markdown includes the error, if there is one, so that the pull request shows it.
		_, writeErr := io.WriteString(call.Out, planMarkdown(plan, err))
		err = cmp.Or(err, writeErr)
	case err == nil:
		err = call.Print(plan, func(w io.Writer) error {
			_, err := io.WriteString(w, strings.Join(append(plan.Lines(), ""), "\n"))
			return err
		})
	}

	if err == nil && len(plan.Refused) > 0 {
		return plan.Refused
	}
	return err
}

func (o *showPlanFlags) makePlan(ctx context.Context, call *cli.Call) (plan *change.Plan, err error) {
	f, err := read(call)
	if err != nil {
		return nil, err
	}

	err = o.Plan.Remote.withRepo(ctx, f, func(repo *rollout.Repo) error {
		s, err := o.Plan.access().Survey(repo, f)
		if err != nil {
			return err
		}
		if plan, err = s.MakePlan(ctx); err != nil {
			return err
		}
		if o.Output == "markdown" { // a pull request does not show stderr
			for _, warning := range f.Warnings {
				plan.Notes = append(plan.Notes, warning.Error())
			}
		}

		// Clusters that cannot be checked need no warning, because the plan already lists them.
		if err := controller.CheckConflicts(ctx, f, o.Plan.Kubeconfig, func(string, error) {}); err != nil {
			plan.Refused = append(plan.Refused, change.Refusal{Key: "regions.clusters", Cause: errors.Unwrap(err).Error(), Remedy: "see barrage fleet check"})
		}
		return nil
	})
	return plan, err
}
