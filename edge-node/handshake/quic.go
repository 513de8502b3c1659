package handshake

import (
	"crypto/tls"
	"errors"
)

var errOverloaded = errors.New("this edge is overloaded; connect to another one")

// QUIC returns a copy of config whose handshakes wait for their turn after the ClientHello.
// config must have no GetConfigForClient.
func (g *Gate) QUIC(config *tls.Config) *tls.Config {
	config = config.Clone()
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		ctx, release := g.reserve(hello.Context(), quicBytes)
		defer release()
		// quic-go reads no packets of this connection meanwhile, so a close is not seen.
		if !g.admit(ctx, 0, func() bool { return false }) {
			return nil, errOverloaded
		}
		return nil, nil
	}
	return config
}
