package edgenode

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"strings"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/session"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/token"
)

// anonymousPrefix begins a token that contains only a name, and no signature.
const anonymousPrefix = "anonymous:"

// A guest's user is auth.GuestPrefix and guestBytes random bytes as hexadecimal digits.
const guestBytes = 4

func isGuest(user string) bool {
	digits, ok := strings.CutPrefix(user, auth.GuestPrefix)
	random, err := hex.DecodeString(digits)
	return ok && err == nil && len(random) == guestBytes && strings.ToLower(digits) == digits
}

// anonymous admits clients without a signed token as members of every room: their token
// is empty or "anonymous:NAME". Moderators need the room's policy or a signed token.
// Signed tokens are still verified. Anonymous access is for development on one machine, so
// Config.Validate requires that every listener is on loopback.
type anonymous struct{ verified session.Verifier }

func (a anonymous) Verify(ctx context.Context, raw string) (*auth.Claims, error) {
	return a.VerifyOrAdmitGuest(ctx, raw, "")
}

// VerifyOrAdmitGuest implements session.GuestVerifier. A client whose name is not a valid user becomes a
// guest. It keeps previousUser if that is a guest's id, and gets a new id otherwise.
func (a anonymous) VerifyOrAdmitGuest(ctx context.Context, raw, previousUser string) (*auth.Claims, error) {
	name, named := strings.CutPrefix(raw, anonymousPrefix)
	if raw != "" && !named {
		return a.verified.Verify(ctx, raw)
	}

	name = protocol.CleanName(name)
	user := protocol.Canonical(strings.ToLower(strings.ReplaceAll(name, " ", "-")))
	switch {
	case protocol.CheckUser(user) == nil: // the name is a valid user id
	case isGuest(previousUser):
		user = previousUser
	default:
		var random [guestBytes]byte
		_, _ = rand.Read(random[:]) // never fails
		user = auth.GuestPrefix + hex.EncodeToString(random[:])
	}

	// Guests have no token that could be revoked: they may come back at once.
	return &auth.Claims{User: user, Name: name, Issued: time.Now(), Rooms: []token.Grant{{Pattern: "*", Role: protocol.RoleMember, Verbs: []string{token.Trace}}}}, nil
}
