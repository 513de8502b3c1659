package admin

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	regioncmd "github.com/barrage-im/barrage/federation/cmd/region"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator/operatortest"
)

func TestMain(m *testing.M) {
	operatortest.WithoutContexts()
	m.Run()
}

// regionServer serves a fixed state to a command, and records the region that it stores.
type regionServer struct {
	rpc.UnimplementedOperatorServer
	state  *rpc.ControlState
	stored atomic.Pointer[rpc.Region]
}

func (s *regionServer) ClusterStatus(context.Context, *rpc.StatusRequest) (*rpc.ClusterStatusResponse, error) {
	return &rpc.ClusterStatusResponse{State: s.state}, nil
}

func (s *regionServer) SetRegion(_ context.Context, p *rpc.PutRegion) (*rpc.ControlResult, error) {
	s.stored.Store(p.GetRegion())
	return &rpc.ControlResult{}, nil
}

// Scripts may depend on either behaviour, so both must stay.
func TestDrainKeepsReleasedDifferences(t *testing.T) {
	for _, c := range []struct {
		state, body   string
		apiConflict   string // empty: the API stores a drain
		commandStores bool
	}{
		{rpc.RegionActive, `{}`, "obstacles", true},
		{rpc.RegionActive, `{"force":true}`, "", true},
		{rpc.RegionLost, `{"force":true}`, "not_active", true},
		{rpc.RegionDrained, `{"force":true}`, "not_active", false},
		{rpc.RegionDraining, `{}`, "", false},
	} {
		t.Run(c.state+c.body, func(t *testing.T) {
			newState := func() *rpc.ControlState {
				state := newCore().state
				state.Edges = []*rpc.Edge{{Name: "the-only-edge", Region: "eu"}}
				state.Regions = []*rpc.Region{{Name: "eu", State: c.state}}
				return state
			}
			server := &regionServer{state: newState()}
			args := append([]string{"drain", "eu", "--no-wait"}, operatortest.Serve(t, server)...)
			var out strings.Builder
			err := regioncmd.Command().Run(t.Context(), args, &out, io.Discard)
			if stored := server.stored.Load(); err != nil || (stored.GetState() == rpc.RegionDraining) != c.commandStores {
				t.Errorf("command: stored %v, error %v", stored, err)
			}
			if c.state == rpc.RegionActive && !strings.Contains(out.String(), "could not connect anywhere") {
				t.Errorf("the command does not name the obstacle: %s", &out)
			}

			x := newTester(t)
			x.core.state = newState()
			wantStatus, wantChanges := http.StatusOK, 1
			if c.apiConflict != "" {
				wantStatus, wantChanges = http.StatusConflict, 0
			}
			status, _, body := x.request(t, "operator", http.MethodPost, "/v1/regions/eu/drain", c.body)
			if code, _ := body["code"].(string); status != wantStatus || code != c.apiConflict || len(x.core.actors) != wantChanges {
				t.Errorf("API: %d %v after %d changes", status, body, len(x.core.actors))
			}
		})
	}
}

// readOnlyCore has empty rooms. A change panics.
type readOnlyCore struct {
	rpc.OperatorClient
	reviewLimit uint32
}

func (c *readOnlyCore) ReadReview(_ context.Context, r *rpc.RoomRequest, _ ...grpc.CallOption) (*rpc.ReviewResponse, error) {
	c.reviewLimit = r.GetLimit()
	return &rpc.ReviewResponse{}, nil
}

func (*readOnlyCore) RoomHistory(context.Context, *rpc.HistoryRequest, ...grpc.CallOption) (*rpc.HistoryPage, error) {
	return &rpc.HistoryPage{}, nil
}

func (*readOnlyCore) RoomModeration(context.Context, *rpc.HeadRequest, ...grpc.CallOption) (*rpc.Moderation, error) {
	return &rpc.Moderation{}, nil
}

// The edges' server API rejects this limit, and calls the other two /messages and /sanctions.
func TestRoomReadsKeepReleasedDifferences(t *testing.T) {
	x, core := newTester(t), &readOnlyCore{}
	x.api.core = core
	for _, path := range []string{"review?limit=1000", "history", "moderation"} {
		if status, _, body := x.request(t, "moderator", http.MethodGet, "/v1/rooms/lobby/"+path, ""); status != http.StatusOK {
			t.Errorf("%s: %d %v", path, status, body)
		}
	}
	if core.reviewLimit != protocol.MaxReviewPage {
		t.Errorf("core got the limit %d, want %d", core.reviewLimit, protocol.MaxReviewPage)
	}
}

func TestDrainThatCannotWaitDoesNotSuggestForce(t *testing.T) {
	x := newTester(t)
	x.core.state.Edges = []*rpc.Edge{
		{Name: "old", Region: "eu", Sessions: 50, Level: 3},
		{Name: "small", Region: "us", Load: &rpc.EdgeLoad{Capacity: 10}},
	}
	_, _, p := x.request(t, "operator", http.MethodPost, "/v1/regions/eu/drain", `{"force":true}`)
	if p["code"] != "cannot_wait" || p["hint"] == conflictHints["obstacles"] {
		t.Errorf("got %v", p)
	}
}
