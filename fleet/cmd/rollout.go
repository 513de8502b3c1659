package cmd

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

// quorumFlags are shared by rollout and rollback.
type quorumFlags struct {
	Ignore bool `yaml:"ignore_quorum" help:"restart voters even if a shard may lose its majority; for repairs"`
}

// canaryFlags are the flags of canary messages.
type canaryFlags struct {
	Key      string   `yaml:"token_key" help:"private key file that signs the tokens of the clients that send canary messages, for waves with gate.canary"`
	KeyID    string   `yaml:"token_key_id" help:"key id (kid) of the tokens that --token-key signs"`
	Issuer   string   `yaml:"token_issuer" value:"ISS" help:"issuer (iss) of these tokens; empty: the fleet file's issuer that has this key, or else edge.issuer"`
	Audience []string `yaml:"token_audience" value:"AUD,..." help:"audience (aud) of these tokens; empty: that issuer's audience"`
	CA       string   `yaml:"ca" help:"file with the CA certificates of the edges; empty: the system's"`
}

// rolloutFlags are the flags of rollout.
type rolloutFlags struct {
	Plan      planFlags     `yaml:",inline"`
	Quorum    quorumFlags   `yaml:",inline"`
	Every     time.Duration `yaml:"every" help:"time between two checks of the clusters"`
	Again     bool          `yaml:"again" help:"retry a version that was rolled back"`
	PlainHTTP bool          `yaml:"plain_http" help:"allow plain HTTP to an image registry with a public address"`
	Unchecked bool          `yaml:"unchecked" help:"do not check first whether the registry has the image"`
	Messages  canaryFlags   `yaml:",inline"`
	Watch     bool          `yaml:"watch" help:"keep running, and roll out every new fleet file in the repository"`
	Ops       ops.Config    `yaml:"ops"`
}

// minEvery protects the API servers from too many requests.
const minEvery = 100 * time.Millisecond

func (o *rolloutFlags) Validate() error { return checkEvery(o.Every) }

func checkEvery(every time.Duration) error {
	if every < minEvery {
		return fmt.Errorf("every: use %s or more", minEvery)
	}
	return nil
}

func defaultRollout() rolloutFlags {
	return rolloutFlags{Plan: defaultPlan(), Every: 5 * time.Second, Ops: ops.Config{Listen: "off"}}
}

func (o rolloutFlags) options() controller.Options {
	return controller.Options{
		Access:         o.Plan.access(),
		Every:          o.Every,
		IgnoreQuorum:   o.Quorum.Ignore,
		Again:          o.Again,
		SkipImageCheck: o.Unchecked,
		PlainHTTP:      o.PlainHTTP,
		Canary:         controller.CanaryOptions(o.Messages),
	}
}

func roll(ctx context.Context, c *cli.Call, o *rolloutFlags) error {
	f, text, err := readText(c)
	if err != nil {
		return err
	}
	if !o.Watch {
		c.Ignoref([]string{"ops-listen"}, "without --watch")
	}

	return o.Plan.Remote.withRepo(ctx, f, func(repo *rollout.Repo) error {
		if o.Watch {
			return o.watch(ctx, repo, c)
		}

		runner := &controller.Runner{Options: o.options(), Repo: repo, Fleet: f, Text: text, Dir: filepath.Dir(c.Args[0]), Logf: logf(c)}
		if err := runner.Run(ctx); err != nil {
			return err
		}
		return runner.LeftOut()
	})
}

// logf returns a function that prints a line with the current time. A rollout continues even if
// its output cannot be written.
func logf(c *cli.Call) func(format string, args ...any) {
	return func(format string, args ...any) {
		now := time.Now()
		message := fmt.Sprintf(format, args...)
		if c.JSON {
			_ = json.NewEncoder(c.Out).Encode(map[string]any{"time": now, "msg": message})
			return
		}
		_, _ = fmt.Fprintf(c.Out, "%s  %s\n", human.Time(now), message)
	}
}

// watch runs a watcher with an ops listener.
func (o rolloutFlags) watch(ctx context.Context, repo *rollout.Repo, c *cli.Call) error {
	ops.StayUp() // SIGHUP needs no action: all files are read again anyway

	log := ops.DefaultLog()
	if c.JSON {
		log.Format = "json"
	}
	status, err := ops.Start(o.Ops, ops.NewLogger(c.Out, log))
	if err != nil {
		return err
	}
	defer func() { _ = status.Close() }() // a scrape may be running

	w := &controller.Watcher{Options: o.options(), Repo: repo, Logf: logf(c), Metrics: &controller.Metrics{}}
	status.Registry().MustRegister(w.Metrics)
	status.SetReady("rollout", nil)
	w.Run(ctx)
	return nil
}
