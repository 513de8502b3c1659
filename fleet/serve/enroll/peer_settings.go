package enroll

import (
	"context"
	"crypto/tls"
	"errors"

	"github.com/barrage-im/barrage/protocol/cluster/access"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// HeardSettings are the settings of a core machine, as another one has last heard them.
type HeardSettings struct {
	Settings access.Set `json:"settings"` // nil: never
	// Version is that of the cluster's state at the time. Unlike a clock, it orders what different machines have heard.
	Version uint64 `json:"version,omitempty"`
}

// PeerSettings returns what a core machine has heard of others, by name. It is empty if that machine is too old to tell.
func PeerSettings(ctx context.Context, address string, pins Pins, caller *pki.Credentials, names []string) (map[string]HeardSettings, error) {
	key, chain := caller.SigningKey()
	res, err := exchange(ctx, address, pins, tls.Certificate{PrivateKey: key, Certificate: chain}, request{SettingsOf: names})
	if err != nil {
		return nil, err
	}
	if res.SettingsRefused {
		return nil, errors.New(res.Error)
	}
	return res.SettingsOf, nil
}

func (s *Server) peerSettings(names []string, state tls.ConnectionState) response {
	caller, err := s.identify(state)
	if err == nil && caller.Role != pki.Core {
		err = errors.New("only a core machine may ask for settings")
	}
	if err != nil {
		return response{Error: err.Error(), SettingsRefused: true}
	}

	res := response{SettingsOf: map[string]HeardSettings{}}
	for _, name := range names {
		res.SettingsOf[name] = s.Heard(name)
	}
	return res
}
