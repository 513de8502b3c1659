package service

import (
	"cmp"
	"context"

	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/filter/remote"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// FilterOptions say where and how a bundle of word lists applies.
type FilterOptions struct {
	Rooms      string   // a pattern; empty: unchanged
	Regions    []string // empty: all
	Mode       string   // empty: that of the bundle
	AcceptHits bool     // apply rules even if they match many ordinary messages
}

// A FilterPush is a bundle of word lists that is ready to be sent.
type FilterPush struct {
	Request *rpc.PutFilter
	bundle  []byte
}

// NewFilterPush checks that a bundle is signed and made for the set. The edges verify the signature.
func NewFilterPush(set string, data []byte, o FilterOptions) (*FilterPush, error) {
	m, err := bundle.ReadManifest(data)
	switch {
	case err != nil:
		return nil, ops.Usagef("%w; make one from your word lists with barrage filter compile --key", err)
	case m.KeyID == "":
		return nil, ops.Usagef("the bundle is not signed, so edges would refuse it; compile it again with --key")
	case m.Name != set:
		return nil, ops.Usagef("the bundle was made for the set %s, not %.80q", m.Name, set)
	}
	stage := &rpc.FilterStage{Version: m.Version, Mode: cmp.Or(o.Mode, m.Mode, bundle.Enforce), Regions: o.Regions, AcceptHits: o.AcceptHits}
	return &FilterPush{&rpc.PutFilter{Name: set, Rooms: o.Rooms, Stage: stage}, data}, nil
}

// Send stores the bundle in core.
func (p *FilterPush) Send(ctx context.Context, core rpc.OperatorClient) error {
	res, err := remote.Send(ctx, core, p.Request, p.bundle)
	if protocol.Code(res.GetCode()) == protocol.EpochChanged {
		return &ConflictError{OldFilterVersion, res.GetMessage()}
	}
	return callError(res, err)
}

// RemoveFilter removes a set of word lists from all regions.
func RemoveFilter(ctx context.Context, core rpc.OperatorClient, set string) error {
	return callError(core.DropFilter(ctx, &rpc.RemoveFilter{Name: set}))
}
