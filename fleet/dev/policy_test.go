package dev

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// An electingCore responds to each change of the policies with the next of its codes.
type electingCore struct {
	rpc.OperatorClient
	codes   []protocol.Code
	version uint64
}

func (c *electingCore) GetPolicies(context.Context, *rpc.StatusRequest, ...grpc.CallOption) (*rpc.Policies, error) {
	return &rpc.Policies{Version: c.version}, nil
}

func (c *electingCore) SetPolicies(context.Context, *rpc.PutPolicies, ...grpc.CallOption) (*rpc.ControlResult, error) {
	code := c.codes[0]
	c.codes = c.codes[1:]

	if code == protocol.OK || code == protocol.EpochChanged {
		c.version++
	}
	return &rpc.ControlResult{Code: uint32(code)}, nil
}

func TestFirstPoliciesSurviveElection(t *testing.T) {
	var first firstPolicies = func(rpc.OperatorClient) ([]*rpc.Policy, error) { return []*rpc.Policy{videoPolicy()}, nil }

	for name, c := range map[string]struct {
		codes       []protocol.Code
		wantErr     error
		wantVersion uint64
	}{
		"the first attempt was lost":      {codes: []protocol.Code{protocol.Unavailable, protocol.OK}, wantVersion: 1},
		"the first attempt was committed": {codes: []protocol.Code{protocol.Unavailable, protocol.EpochChanged}, wantVersion: 1},
		"a refusal is final":              {codes: []protocol.Code{protocol.BadArgument}, wantErr: &protocol.Error{Code: protocol.BadArgument}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				core := &electingCore{codes: c.codes}

				err := ensurePolicies(t.Context(), core, first)

				if !errors.Is(err, c.wantErr) {
					t.Errorf("got error %v, want %v", err, c.wantErr)
				}
				if core.version != c.wantVersion {
					t.Errorf("the policies have version %d, want %d", core.version, c.wantVersion)
				}
			})
		})
	}
}
