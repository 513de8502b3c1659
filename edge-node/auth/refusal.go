package auth

import (
	"cmp"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/token/verify"
)

// A Refusal is the error for a token. Its other fields say who was refused, for the measure of service.
type Refusal struct {
	Err    *protocol.Error // with a close code
	Reason string          // as in barrage_auth_refused_total

	// These are set if the token's signature is valid.
	Holder  string // its user, or the token itself if it names none; it must not be logged
	Service bool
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

	if signed := r.Signed; signed != nil {
		refusal.Holder = cmp.Or(signed.Subject, raw)
		refusal.Service = signed.Service || token.ForServers(signed.Rooms)
		if signed.ExpiresAt != nil {
			refusal.Expires = signed.ExpiresAt.Time
		}
	}
	return refusal
}
