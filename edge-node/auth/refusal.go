package auth

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/token/verify"
)

// A Refusal is the error for a token. Its other fields say who was refused, for the measure of service.
type Refusal struct {
	Err     *protocol.Error // with a close code
	Reason  string          // as in barrage_auth_refused_total
	Service bool            // the token says that it is a back end's, with or without a valid signature

	// These are set if the token's signature is valid.
	Holder  string    // its user, or a hash of the token if it names none
	Expires time.Time // zero: never
}

func (r *Refusal) Error() string { return r.Err.Error() }
func (r *Refusal) Unwrap() error { return r.Err }

// refusal counts an error of verify about a token, and gives it a close code.
func (v *Verifier) refusal(r *verify.Refusal, raw string) *Refusal {
	v.refused.WithLabelValues(r.Reason).Inc()

	code := protocol.CloseUnauthenticated
	switch {
	case r.RetryAfter > 0:
		code = protocol.CloseOverloaded
	case r.Reason == verify.Expired:
		code = protocol.CloseTokenExpired
	}
	refusal := &Refusal{Err: &protocol.Error{Code: code, Message: r.Message, RetryAfter: r.RetryAfter.Milliseconds()}, Reason: r.Reason}

	if claims := cmp.Or(r.Signed, r.Claimed); claims != nil {
		refusal.Service = claims.Service || token.ForServers(claims.Rooms)
	}
	if signed := r.Signed; signed != nil {
		refusal.Holder = signed.Subject
		if signed.Subject == "" {
			refusal.Holder = fmt.Sprintf("%.8x", sha256.Sum256([]byte(raw)))
		}
		if signed.ExpiresAt != nil {
			refusal.Expires = signed.ExpiresAt.Time
		}
	}
	return refusal
}
