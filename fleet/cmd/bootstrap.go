package cmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/bootstrap"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/token"
)

type bootstrapFlags struct {
	Keys        string   `yaml:"keys" value:"DIR" help:"folder for the fleet's private keys, outside Git; required"`
	Yes         bool     `yaml:"yes" help:"do not ask for confirmation"`
	DryRun      bool     `yaml:"dry_run" help:"only show the plan"`
	Replace     []string `yaml:"replace" value:"KIND,..." help:"replace these Secrets: git, registry, certificate or signers"`
	RecoverKeys bool     `yaml:"recover_keys" help:"copy the keys that the folder lacks from the clusters"`
	Lost        []string `yaml:"lost" value:"CLUSTER,..." help:"removed clusters that are gone for good; nothing waits for them"`

	TokenAlgorithm string `yaml:"token_algorithm" value:"NAME" help:"algorithm of the key for users' tokens: EdDSA, or ES256 for JWT libraries without it; empty: that of the existing key, or EdDSA"`

	Kubeconfig         string   `yaml:"kubeconfig" value:"FILE" help:"kubeconfig file with the contexts of the clusters; empty: the default one"`
	APIServer          []string `yaml:"api_server" value:"CLUSTER=URL,..." help:"address under which the controller reaches a cluster; empty: that in your kubeconfig"`
	Repo               string   `yaml:"repo" value:"URL" help:"URL of the repository, as reached from this machine; empty: git.url of the fleet file"`
	GitCredentials     string   `yaml:"git_credentials" value:"DIR" help:"directory with the entries of a Git Secret of Flux; empty: GIT_USER and GIT_TOKEN"`
	GitReadCredentials string   `yaml:"git_read_credentials" value:"DIR" help:"the same for the clusters, with credentials that can only read; empty: GIT_READ_TOKEN"`
	PlainHTTP          bool     `yaml:"plain_http" help:"allow plain HTTP to an image registry with a public address"`
	SkipEndpoints      bool     `yaml:"skip_endpoints" help:"do not connect to the regions' endpoints, if this machine cannot reach them"`

	Every   time.Duration `yaml:"every" help:"time between two checks of the clusters"`
	Timeout time.Duration `yaml:"timeout" help:"how long to wait for the fleet and its controller"`
}

func defaultBootstrap() bootstrapFlags {
	return bootstrapFlags{Every: waitInterval, Timeout: 30 * time.Minute}
}

func (o *bootstrapFlags) Validate() error {
	switch {
	case o.Keys == "":
		return errors.New("--keys is missing: name a folder for the private keys, outside the repository")
	case o.DryRun && o.Yes:
		return errors.New("use either --dry-run or --yes")
	case !slices.Contains([]string{"", token.EdDSA, token.ES256}, o.TokenAlgorithm):
		return fmt.Errorf("--token-algorithm %.20q: use EdDSA or ES256", o.TokenAlgorithm)
	}

	for _, kind := range o.Replace {
		if !slices.Contains(bootstrap.Replaceable, kind) {
			return fmt.Errorf("--replace %.20q: use %s", kind, strings.Join(bootstrap.Replaceable, ", "))
		}
	}
	return checkEvery(o.Every)
}

func (o *bootstrapFlags) apiServers() (map[string]string, error) {
	if err := config.CheckPairs(o.APIServer); err != nil {
		return nil, ops.Usagef("--api-server: %w", err)
	}

	servers := map[string]string{}
	for _, pair := range o.APIServer {
		cluster, address, _ := strings.Cut(pair, "=")
		if u, err := url.Parse(address); err != nil || u.Host == "" || u.Scheme != "https" {
			return nil, ops.Usagef("--api-server %q: want a cluster and a URL, such as us-1=https://203.0.113.5:6443", pair)
		}
		servers[cluster] = address
	}
	return servers, nil
}

// A bootstrapResult is the JSON of the command.
type bootstrapResult struct {
	Steps []string `json:"steps"`
	Notes []string `json:"notes"`
	Ready bool     `json:"ready"` // false with --dry-run
}

func bootstrapFleet(ctx context.Context, call *cli.Call, o *bootstrapFlags) error {
	ctx, interrupt := context.WithCancel(ctx)
	defer interrupt()

	// After an interruption, the error would blame the cluster or the server that was being asked.
	err := o.run(ctx, call, &prompter{call: call, interrupt: interrupt})
	if err != nil && ctx.Err() != nil {
		return errors.New("interrupted; run the same command again to continue")
	}
	return err
}

func (o *bootstrapFlags) run(ctx context.Context, call *cli.Call, user *prompter) error {
	servers, err := o.apiServers()
	if err != nil {
		return err
	}
	scratch, err := os.MkdirTemp("", "barrage-fleet-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)

	say := progress(call)
	plan, err := bootstrap.NewPlan(ctx, bootstrap.Options{
		File:               call.Args[0],
		Keys:               o.Keys,
		TokenAlgorithm:     o.TokenAlgorithm,
		Scratch:            scratch,
		Kubeconfig:         o.Kubeconfig,
		Repo:               o.Repo,
		GitCredentials:     o.GitCredentials,
		GitReadCredentials: o.GitReadCredentials,
		Unattended:         o.Yes,
		APIServers:         servers,
		PlainHTTP:          o.PlainHTTP,
		Lost:               o.Lost,
		Replace:            o.Replace,
		RecoverKeys:        o.RecoverKeys,
		Every:              o.Every,
		Timeout:            o.Timeout,
		Ask:                user.ask,
		Unready:            o.unready,
		Logf:               say,
	})
	if err != nil {
		return err
	}

	for _, warning := range plan.Fleet.Warnings {
		call.Warnf("%v", warning)
	}
	result := showBootstrapPlan(plan, say)

	if o.DryRun {
		return call.Printf(result, "nothing was changed")
	}
	if len(plan.Steps) > 0 && !o.Yes {
		if err := call.Confirm(ctx, "Take these steps?"); err != nil {
			return fmt.Errorf("nothing was changed, because %w", err)
		}
	}

	say("")
	if err := plan.Apply(ctx); err != nil {
		return err
	}

	var clusters []string
	for _, c := range plan.Fleet.Clusters() {
		clusters = append(clusters, c.Name)
	}
	result.Ready = true
	return call.Printf(result, "the fleet %s is ready, and its controller reaches %s", plan.Fleet.Name, strings.Join(clusters, ", "))
}

// showBootstrapPlan prints the steps and notes, and returns them for JSON.
func showBootstrapPlan(plan *bootstrap.Plan, say func(format string, args ...any)) bootstrapResult {
	result := bootstrapResult{Steps: []string{}, Notes: append([]string{}, plan.Notes...)}
	for i, step := range plan.Steps {
		say("%d. %s", i+1, step.Text)
		result.Steps = append(result.Steps, step.Text)
	}
	if len(plan.Steps) == 0 {
		say("no steps: nothing is missing")
	}

	for _, note := range plan.Notes {
		say("note: %s", note)
	}
	return result
}

// progress returns a function that prints a line. With JSON, the lines stay out of the result.
func progress(call *cli.Call) func(format string, args ...any) {
	out := call.Out
	if call.JSON {
		out = call.Err
	}

	var mu sync.Mutex
	return func(format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		_, _ = fmt.Fprintf(out, format+"\n", args...) // the work continues without its output
	}
}

// unready names the first cluster that is not ready. Its version may differ, because the controller may be rolling out another.
func (o *bootstrapFlags) unready(ctx context.Context, f *spec.Fleet) string {
	status := statusFlags{Kubeconfig: o.Kubeconfig, SkipEndpoints: o.SkipEndpoints}
	for _, row := range status.read(ctx, f) {
		problem := cmp.Or(row.Why, mainProblem(&row))
		if problem == "" && len(row.Parts) == 0 {
			problem = "Flux has not applied the fleet yet"
		}
		if problem != "" {
			return row.Cluster + ": " + problem
		}
	}
	return ""
}
