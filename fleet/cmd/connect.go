package cmd

import (
	"context"
	"fmt"
	"net"

	"github.com/barrage-im/barrage/fleet/gitops/reach"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

type connectFlags struct {
	Listen     string `yaml:"listen" value:"HOST:PORT" help:"local address; port 0: any free port"`
	Cluster    string `yaml:"cluster" value:"NAME" help:"use only this cluster of the fleet file; empty: all with core nodes"`
	Node       string `yaml:"node" value:"NAME" help:"use only this core node; empty: any, ready ones first"`
	Kubeconfig string `yaml:"kubeconfig" value:"FILE" help:"kubeconfig; empty: the one that kubectl uses"`

	Release     string `yaml:"release" value:"NAME" help:"connect to this Helm release, instead of the fleet in FILE"`
	Namespace   string `yaml:"namespace" value:"NAME" help:"namespace of the release; empty: that of the kubeconfig's context"`
	KubeContext string `yaml:"kube_context" value:"NAME" help:"the kubeconfig's context for the release; empty: the current one"`
}

func defaultConnect() connectFlags { return connectFlags{Listen: operator.Defaults().Server} }

func (o *connectFlags) core(call *cli.Call) (*reach.Core, error) {
	switch {
	case o.Release == "" && len(call.Args) == 0, o.Release != "" && len(call.Args) > 0:
		return nil, ops.Usagef("name either a fleet file, or a Helm release with --release")
	case o.Release != "" && o.Cluster != "":
		return nil, ops.Usagef("--cluster is for a fleet; choose the cluster of a release with --kube-context")
	case o.Release != "":
		return reach.Release(o.Release, o.Kubeconfig, o.KubeContext, o.Namespace), nil
	case o.Namespace != "" || o.KubeContext != "":
		return nil, ops.Usagef("--namespace and --kube-context are for --release; a fleet file names both")
	}

	f, err := read(call)
	if err != nil {
		return nil, err
	}
	core := reach.Fleet(f, o.Kubeconfig)
	if o.Cluster != "" {
		if core, err = core.In(o.Cluster); err != nil {
			return nil, ops.Usagef("--cluster: %w", err)
		}
	}
	return core, nil
}

func forwardCore(ctx context.Context, call *cli.Call, o *connectFlags) error {
	core, err := o.core(call)
	if err != nil {
		return err
	}
	if o.Node != "" {
		core.Only = func(pod string) bool { return pod == o.Node }
	}

	if _, _, err := net.SplitHostPort(o.Listen); err != nil {
		return ops.Usagef("--listen: %w; use HOST:PORT", err)
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", o.Listen)
	if err != nil {
		return fmt.Errorf("%w; choose another address with --listen", err)
	}
	defer listener.Close()

	if err := core.Check(ctx); err != nil {
		return err
	}
	server := listener.Addr().String()
	if err := call.Printf(map[string]string{"server": server}, "forwarding %s to core until you press Ctrl-C; try: barrage core status --server %[1]s", server); err != nil {
		return err
	}

	lastPod := ""
	return core.Serve(ctx, listener, func(pod string, err error) {
		if err != nil {
			call.Warnf("%v", err)
		} else if pod != lastPod {
			fmt.Fprintln(call.Err, "connected to", pod)
		}
		lastPod = pod
	})
}
