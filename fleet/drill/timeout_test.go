package drill

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/fleet/bench/soak"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// silentCore is a core node that never responds.
type silentCore struct{ rpc.OperatorClient }

func awaitDeadline(ctx context.Context) error {
	<-ctx.Done()
	return status.FromContextError(ctx.Err()).Err()
}

func (silentCore) ClusterStatus(ctx context.Context, _ *rpc.StatusRequest, _ ...grpc.CallOption) (*rpc.ClusterStatusResponse, error) {
	return nil, awaitDeadline(ctx)
}

func (silentCore) StartDrill(ctx context.Context, _ *rpc.PutDrill, _ ...grpc.CallOption) (*rpc.ControlResult, error) {
	return nil, awaitDeadline(ctx)
}

func (silentCore) AbortDrill(ctx context.Context, _ *rpc.AbortDrillRequest, _ ...grpc.CallOption) (*rpc.DrillState, error) {
	return nil, awaitDeadline(ctx)
}

func (silentCore) ReportDrill(ctx context.Context, _ *rpc.DrillReport, _ ...grpc.CallOption) (*rpc.ControlResult, error) {
	return nil, awaitDeadline(ctx)
}

func TestEveryStepExplainsTimeout(t *testing.T) {
	const explained = "core node c1:7000 did not answer in time. Check"
	for name, c := range map[string]struct {
		step func(*drill, context.Context) error
		also string
	}{
		"prepare": {step: (*drill).prepare},
		"start":   {step: (*drill).startOutage, also: "may have begun anyway, and then ends by itself after 10s"},
		"end":     {step: func(d *drill, ctx context.Context) error { return errors.New(d.endOutage(ctx)) }, also: "ends by itself"},
		"await":   {step: (*drill).awaitNodes, also: ErrMissed.Error()},
		"store": {step: func(d *drill, ctx context.Context) error {
			var warnings strings.Builder
			d.call.Err = &warnings
			d.store(ctx, &soak.Report{}, nil)
			return errors.New(warnings.String())
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := &drill{
					part: rpc.PartSlow, name: "eu", other: "ap", Delay: time.Second, rpc: silentCore{}, record: record{id: 1},
					options: options{Options: operator.Options{Server: "c1:7000", Timeout: time.Second}, For: 10 * time.Second},
					call:    &cli.Call{Out: io.Discard, Err: io.Discard},
				}

				err := c.step(d, t.Context())

				for _, want := range []string{explained, c.also} {
					if err == nil || !strings.Contains(err.Error(), want) {
						t.Errorf("got %v, want %q", err, want)
					}
				}
			})
		})
	}
}
