package rpc

import "time"

const (
	// DisconnectFor is how long the control shard keeps a disconnect. An edge that learns of it
	// later no longer ends the user's connections, unless their tokens are revoked.
	DisconnectFor = time.Minute
	// RevokeFor is how long tokens stay revoked. Tokens that live longer are accepted
	// again after that.
	RevokeFor = 24 * time.Hour
)
