package cmd

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/reach"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/predictor/kubeconf"
	"github.com/barrage-im/barrage/predictor/lease"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// controllerFlags are the flags of the controller. During an upgrade, the previous version renders
// the new one's command line, so a new flag must never be required.
type controllerFlags struct {
	Cluster      string            `yaml:"cluster" value:"NAME" help:"cluster that this process runs in; required"`
	Branch       string            `yaml:"branch" value:"NAME" help:"branch that Flux reads; required"`
	SourceBranch string            `yaml:"source_branch" value:"NAME" help:"branch with the fleet file; required"`
	Remote       remote            `yaml:",inline"`
	Kubeconfig   string            `yaml:"kubeconfig" value:"FILE" help:"kubeconfig file with the contexts of the clusters; required"`
	Operator     reach.Certificate `yaml:",inline"`
	TokenKey     string            `yaml:"token_key" value:"FILE" help:"private key of one of controller.canary_keys"`
	Every        time.Duration     `yaml:"every" help:"time between two checks of Git and the clusters"`
	Unchecked    bool              `yaml:"unchecked" help:"do not check first whether the registry has the image"`
	Ops          ops.Config        `yaml:"ops"`

	LeaseKubeconfig string `yaml:"lease_kubeconfig" value:"FILE" help:"kubeconfig for the election; empty: the pod's service account"`
	LeaseNamespace  string `yaml:"lease_namespace" value:"NAME" help:"namespace of the Lease; empty: that of the pod"`
}

func defaultController() controllerFlags {
	r := defaultRollout()
	return controllerFlags{Operator: r.Plan.Operator, Every: r.Every, Ops: r.Ops}
}

func (o *controllerFlags) options() controller.Options {
	options := controller.Options{
		Access:         controller.Access{Kubeconfig: o.Kubeconfig, OperatorTLS: o.Operator.TLS},
		Every:          o.Every,
		SkipImageCheck: o.Unchecked,
	}
	if o.TokenKey != "" {
		options.Canary = controller.CanaryOptions{Key: o.TokenKey, Issuer: spec.CanaryIssuer}
	}
	return options
}

func (o *controllerFlags) Validate() error {
	if o.Cluster == "" || o.Remote.Repo == "" || o.Branch == "" || o.SourceBranch == "" || o.Kubeconfig == "" {
		return errors.New("--cluster, --repo, --branch, --source-branch and --kubeconfig are required; set controller.cluster in the fleet file to deploy the controller with them")
	}
	return checkEvery(o.Every)
}

// checkFiles reads the files that a rollout would need only later.
func (o *controllerFlags) checkFiles() error {
	if _, err := clientcmd.LoadFromFile(o.Kubeconfig); err != nil {
		return fmt.Errorf("--kubeconfig: %w; barrage fleet authorize writes it", err)
	}

	if o.Remote.Sign != "" {
		if err := gitrepo.CheckSigningKey(o.Remote.Sign); err != nil {
			return fmt.Errorf("--sign: %w; use a private SSH key without a passphrase", err)
		}
	}

	if o.TokenKey == "" {
		return nil
	}
	key, err := controller.ReadTokenKey(o.TokenKey)
	// ReadTokenKey treats text that is not a private key as a shared secret, which is not allowed here.
	if _, private := key.(crypto.Signer); err == nil && !private {
		err = fmt.Errorf("--token-key %s is not a private key; barrage token new-key makes one", o.TokenKey)
	}
	return err
}

// runController runs the rollout controller. The process reports ready once it has read its keys and cloned the
// repository, even if another pod is the leader. If either step fails, it exits, so that Kubernetes keeps the
// pods of the previous version.
func runController(ctx context.Context, call *cli.Call, o *controllerFlags) error {
	ops.StayUp()
	if err := o.checkFiles(); err != nil {
		return err
	}

	format := ops.DefaultLog()
	if call.JSON {
		format.Format = "json"
	}
	log := ops.NewLogger(call.Out, format)

	elector, err := lease.Open(lease.Config{
		Name: observe.ControllerName, Namespace: o.LeaseNamespace, Kubeconfig: o.LeaseKubeconfig, Duration: kubeconf.DefaultLease().Duration,
	}, log)
	if err != nil {
		return err
	}

	status, err := ops.Start(o.Ops, log)
	if err != nil {
		return err
	}
	defer func() { _ = status.Close() }() // a scrape may be running

	exported := &controller.LeaderMetrics{}
	status.Registry().MustRegister(exported)
	elector.Annotate(controller.ReportAnnotation, exported.Report)

	return o.Remote.open(ctx, spec.Git{URL: o.Remote.Repo, Branch: o.Branch, SourceBranch: o.SourceBranch}, func(repo *rollout.Repo) error {
		status.SetReady("controller", nil)
		return controller.WhileLeading(ctx, elector, func(ctx context.Context) {
			w := &controller.Watcher{
				Options: o.options(),
				Repo:    repo,
				Logf:    logf(call),
				Metrics: &controller.Metrics{},
				Cluster: o.Cluster,
				CanSign: o.Remote.Sign != "",
			}
			exported.Set(w.Metrics)
			defer exported.Set(nil)
			w.Run(ctx)
		})
	})
}
