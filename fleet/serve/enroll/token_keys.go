package enroll

import (
	"context"
	"crypto/tls"
	"errors"

	"github.com/barrage-im/barrage/fleet/serve/tokenkey"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A keysRequest asks for the keys for chat tokens. The caller presents a certificate of the cluster instead of a
// machine's key. So a server that does not know this request takes it for a stranger's renewal, and changes nothing.
type keysRequest struct {
	Step tokenkey.Step `json:"step,omitempty"` // to take first; only for operators
}

// TokenKeys returns the keys for chat tokens that a core machine has, after it has taken a step of a rotation, if one
// is given. Only core machines get the private key.
func TokenKeys(ctx context.Context, address string, pin []byte, caller *pki.Credentials, step tokenkey.Step) (tokenkey.Keys, error) {
	key, chain := caller.SigningKey()
	res, err := exchange(ctx, address, pin, tls.Certificate{PrivateKey: key, Certificate: chain}, request{TokenKeys: &keysRequest{step}})
	switch {
	case err != nil:
		return tokenkey.Keys{}, err
	case res.TokenKeys == nil:
		return tokenkey.Keys{}, errors.New(res.Error)
	}
	return *res.TokenKeys, nil
}

func (s *Server) tokenKeys(ctx context.Context, req keysRequest, state tls.ConnectionState) (*tokenkey.Keys, error) {
	caller, err := s.identify(state)
	if err != nil {
		return nil, err
	}

	if req.Step != "" {
		if caller.Role != pki.Operator {
			return nil, errors.New("only an operator may rotate the key")
		}
		if err := s.Rotate(ctx, req.Step); err != nil {
			return nil, err
		}
	}

	keys, err := s.TokenKeys.Read()
	if err != nil {
		return nil, err
	}

	switch {
	case caller.Role != pki.Core:
		keys.Private = nil
	case rpc.NodeNamed(s.State().GetNodes(), caller.Name) == nil: // a removed machine may still be running
		return nil, errors.New("it does not know this core machine")
	}
	return &keys, nil
}

// identify verifies the caller's certificate, which the handshake has not done.
func (s *Server) identify(state tls.ConnectionState) (pki.Identity, error) {
	caller, err := pki.PeerIdentity(state)
	if err != nil {
		return caller, err
	}

	var chain [][]byte
	for _, certificate := range state.PeerCertificates {
		chain = append(chain, certificate.Raw)
	}
	_, err = s.Credentials.KeyOf(chain, caller.Role)
	return caller, err
}
