package serve

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// A slowingCore reports once that the machine "edge" is down. Later calls last until their deadline.
type slowingCore struct {
	rpc.OperatorClient

	hasAnswered bool
}

func (c *slowingCore) ClusterStatus(ctx context.Context, _ *rpc.StatusRequest, _ ...grpc.CallOption) (*rpc.ClusterStatusResponse, error) {
	if c.hasAnswered {
		<-ctx.Done()
		return nil, status.FromContextError(ctx.Err()).Err()
	}

	c.hasAnswered = true
	return &rpc.ClusterStatusResponse{State: &rpc.ControlState{Machines: []*rpc.Machine{{Name: "edge"}}}}, nil
}

func TestFinishNamesTheMissingMachineIfTheTimeoutEndsACall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := caReplacement{Call: operator.Call{Core: &slowingCore{}}, m: machine{dir: t.TempDir()}}
		ca, err := pki.NewCA("c", time.Now())
		if err != nil {
			t.Fatal(err)
		}
		if err := ca.Write(r.m.path(keysDir)); err != nil {
			t.Fatal(err)
		}

		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()

		const want = "is not in use on edge;"
		if _, _, err := r.awaitSwitch(ctx); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	})
}
