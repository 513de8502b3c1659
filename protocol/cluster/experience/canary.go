package experience

import "regexp"

// A canary has its own issuer and room, so it may be served while no user is. Edges know it by its names, as in
// "barrage-canary:canary-eu-viewer" and "barrage-canary:canary-K5QW2ZLB".
const (
	// CanaryPrefix comes first if the canary has the controller's issuer.
	CanaryPrefix = "barrage-canary:"
	// CanaryMark is followed by the region for a user, and by eight random characters for a room.
	CanaryMark = "canary-"
)

var (
	canaryUser = regexp.MustCompile(`^(` + CanaryPrefix + `)?` + CanaryMark + `[a-z0-9-]+$`)
	canaryRoom = regexp.MustCompile(`^(` + CanaryPrefix + `)?` + CanaryMark + `[A-Z2-7]{8}$`)
)

// IsCanaryUser reports whether a user is a canary's.
func IsCanaryUser(user string) bool { return canaryUser.MatchString(user) }

// IsCanaryRoom reports whether a room is a canary's. Core's state machine uses it too, so another rule needs a new level.
func IsCanaryRoom(room string) bool { return canaryRoom.MatchString(room) }
