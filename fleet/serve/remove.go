package serve

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/fleet/serve/enroll"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

type removeOptions struct {
	operator.Options `yaml:",inline"`

	Yes bool `yaml:"yes" help:"do not ask before removing a machine that is serving"`
}

func removeMachine(ctx context.Context, c operator.Call, o *removeOptions) error {
	name := c.Args[0]
	status, err := c.Core.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}
	node := rpc.NodeNamed(status.GetState().GetNodes(), name)

	// The usual reason is a lost machine, so one that serves may be a slip in the name.
	isServing := func(m machineView) bool { return m.Name == name && m.Serving }
	if slices.ContainsFunc(machinesOf(status.GetState()), isServing) && c.Interactive() && !o.Yes {
		question := operator.Printable(name) + " is serving viewers, and would have to join again with an empty directory. Remove it?"
		if err := c.Confirm(ctx, question); err != nil {
			return fmt.Errorf("nothing was removed: %w", err)
		}
	}

	if node == nil {
		err = markRemoved(ctx, c.Core, name)
	} else {
		err = removeCoreMachine(ctx, c.Core, o.Options, status.GetState(), node)
	}
	if err != nil {
		return err
	}
	return c.Printf(map[string]string{"removed": name}, "removed %s; stop its server, and erase its data directory", operator.Printable(name))
}

// removeCoreMachine drops the node first, because core may refuse that, and the mark is what the audit log shows.
func removeCoreMachine(ctx context.Context, core rpc.OperatorClient, o operator.Options, state *rpc.ControlState, node *rpc.Node) error {
	responding, err := core.GetNode(ctx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}
	res, err := core.DropNode(ctx, &rpc.RemoveNode{Id: node.GetId()})
	if err := cmp.Or(err, res.Err()); err != nil {
		return err
	}

	name := rpc.NodeName(node.GetId())
	mark := func(ctx context.Context, core rpc.OperatorClient) error { return markRemoved(ctx, core, name) }
	if responding.GetNode().GetId() == node.GetId() { // it can no longer change anything
		isRemoved := func(address string) bool { return address == node.GetAddress() }
		o.Server = strings.Join(slices.DeleteFunc(enroll.Addresses(state), isRemoved), ",")
		err = o.Call(ctx, io.Discard, mark)
	} else {
		err = mark(ctx, core)
	}
	if err != nil {
		return fmt.Errorf("the core node of %s was removed, but the machine can still join again; repeat this command on another core machine: %w", operator.Printable(name), err)
	}
	return nil
}

func markRemoved(ctx context.Context, core rpc.OperatorClient, name string) error {
	res, err := core.SetMachine(ctx, &rpc.ChangeMachine{Op: &rpc.ChangeMachine_Remove{Remove: name}})
	return cmp.Or(err, res.Err())
}
