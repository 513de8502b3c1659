package cmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/fleet/bench/canary"
	"github.com/barrage-im/barrage/fleet/spec"
)

// canaryFlags are the flags of canary messages.
type canaryFlags struct {
	Key   string `yaml:"token_key" help:"private key file that signs the tokens of the clients that send canary messages, for waves with gate.canary"`
	KeyID string `yaml:"token_key_id" help:"kid of these tokens"`
	CA    string `yaml:"ca" help:"file with the CA certificates of the edges; empty: the system's"`
}

// start starts sending canary messages. It returns nil if no wave needs them.
func (o canaryFlags) start(ctx context.Context, f *spec.Fleet) (*canary.Canary, error) {
	if !slices.ContainsFunc(f.Waves, func(w spec.Wave) bool { return w.Gate.Canary }) {
		return nil, nil //nolint:nilnil // no wave needs it
	}
	regions := map[string][]string{}
	for _, r := range f.Regions {
		if len(r.Endpoints) > 0 {
			regions[r.Name] = r.Endpoints
		}
	}
	c, err := canary.Open(ctx, canary.Options{Regions: regions, Key: o.Key, KeyID: o.KeyID, Issuer: f.Edge.Issuer, CA: o.CA})
	if err != nil {
		return nil, fmt.Errorf("canary messages: %w", err)
	}
	return c, nil
}
