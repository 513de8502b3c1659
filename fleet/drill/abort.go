package drill

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// ErrAborted means that the drill was ended early, so it has no result.
var ErrAborted = errors.New("the drill was aborted")

// abortBackoff is the time between two requests to a node that has not heard of the drill yet.
const abortBackoff = 100 * time.Millisecond

func abortCommand() *cli.Command {
	return &cli.Command{
		Name: "abort", Summary: "End the running drill now",
		About: `
Ends a drill of any kind, whoever has started it, and records it as aborted. It needs no quorum,
but --server must name a core node that the drill has not taken off the network.`,
		Examples: "barrage drill abort",
		Action:   operator.Do(operator.Defaults(), abort),
	}
}

func abort(ctx context.Context, c operator.Call, _ *operator.Options) error {
	state, err := service.AbortDrill(ctx, c.Core)
	if status.Code(err) == codes.DeadlineExceeded {
		return errors.New("the core node does not respond, perhaps because the drill has taken it off the network; name another one with --server")
	}
	if err != nil {
		return err
	}

	result := map[string]string{"aborted": state.GetAborted()}
	if state.GetAborted() == "" {
		return c.Printf(result, "no drill is running")
	}
	return c.Printf(result, "%v", abortError(state))
}

func abortError(state *rpc.DrillState) error {
	return fmt.Errorf("%w: %s", ErrAborted, operator.Printable(state.GetAborted()))
}

// isOurs reports whether a node describes this drill, and not the one before or after it.
func (d *drill) isOurs(state *rpc.DrillState) bool {
	return state.GetDrill().GetId() == d.record.id && state.GetDrill().GetBeginsMs() != d.previousBeginMS
}

// check returns the core node's state of the drill, or nil if it does not respond. It also makes the node keep our
// connection working during the outage, so that we can abort a drill of that node itself.
func (d *drill) check(ctx context.Context) *rpc.DrillState {
	ctx, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	state, _ := d.drills.Check(ctx, &rpc.StatusRequest{}) // the drill does not depend on this command
	return state
}

// checkAborted returns ErrAborted if core says that the drill was aborted.
func (d *drill) checkAborted(ctx context.Context) error {
	if state := d.check(ctx); d.isOurs(state) && state.GetAborted() != "" {
		return abortError(state)
	}
	return nil
}

// awaitEnd waits until the outage or ctx ends. It returns ErrAborted as soon as the drill is aborted.
func (d *drill) awaitEnd(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, d.timeLeft())
	defer cancel()
	for sleep(ctx, checkEvery) {
		if err := d.checkAborted(ctx); err != nil {
			return err
		}
	}
	return nil
}

// endOutage aborts the drill after ctx has ended. It returns the outcome, for the user.
func (d *drill) endOutage(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), d.Timeout)
	defer cancel()

	state, err := service.AbortDrill(ctx, d.rpc)
	for err == nil && state.GetDrill().GetBeginsMs() == d.previousBeginMS {
		sleep(ctx, abortBackoff)
		state, err = service.AbortDrill(ctx, d.rpc)
	}

	switch {
	case err != nil:
		left := max(d.timeLeft(), 0).Round(time.Second)
		return fmt.Sprintf("%s; the outage ends by itself in %s", rpc.Explain(err, d.Server), human.Duration(left))
	case state.GetAborted() == "":
		return "the outage had ended already"
	}
	return abortError(state).Error()
}
