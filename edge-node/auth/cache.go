package auth

import (
	"context"
	"crypto/sha256"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/token/verify"
)

const (
	// maxCached bounds the tokens that are remembered. A service needs one at a time.
	maxCached = 10_000
	// cacheTTL is how long a verification is reused. The token's key may be withdrawn meanwhile.
	cacheTTL = time.Second
)

// A cache remembers the claims of verified tokens, because an application's server sends the
// same token with every request, and a signature costs more than the request.
type cache struct {
	mu    sync.RWMutex // guards the field below
	known map[[sha256.Size]byte]cached
}

type cached struct {
	claims   *Claims
	verified time.Time
}

func (c *cache) find(id *[sha256.Size]byte, now time.Time) *Claims {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if entry := c.known[*id]; now.Sub(entry.verified).Abs() < cacheTTL {
		return entry.claims
	}
	return nil
}

func (c *cache) add(id *[sha256.Size]byte, claims *Claims, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.known == nil || len(c.known) >= maxCached {
		c.known = make(map[[sha256.Size]byte]cached)
	}
	c.known[*id] = cached{claims, now}
}

func (c *cache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.known = nil
}

// VerifyRequest checks the token of an HTTP request. It also accepts tokens for
// applications' servers, which Verify refuses. The result is reused for cacheTTL, or
// until Reload is called. Errors are those of Verify.
func (v *Verifier) VerifyRequest(ctx context.Context, raw string) (*Claims, error) {
	id := sha256.Sum256([]byte(raw))
	now := v.now()
	if claims := v.cache.find(&id, now); claims != nil && (claims.Expires.IsZero() || now.Before(claims.Expires.Add(v.leeway))) {
		return claims, nil
	}

	claims, err := v.verify(ctx, raw)
	if err != nil {
		return nil, v.refusal(err, raw)
	}
	v.cache.add(&id, claims, now)
	return claims, nil
}

// forClients refuses a token that only applications' servers may have.
func forClients(claims *Claims) *verify.Refusal {
	if !claims.Service {
		return nil
	}

	refusal := verify.Refuse("for_servers", "the token has the claim service, or the verb speak, manage or delete_room, which are only for the server API; give clients a token without them")
	refusal.Signed = &token.Payload{}
	refusal.Signed.Subject = claims.User
	return refusal
}
