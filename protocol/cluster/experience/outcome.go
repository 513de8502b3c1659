package experience

import (
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rights"
)

// An Outcome is the result of a person's attempt.
type Outcome uint8

// The outcomes.
const (
	Succeeded Outcome = iota
	Refused           // for any reason but the following, although it may look like the client's fault
	Failed            // through the service's fault
	Limited           // by a rate limit, a word list or the site's own check
	Expired           // its token has expired, so it should come back with a new one
	Moderated         // a moderator has chosen this, so the person no longer counts
)

// OutcomeOf classifies a refusal. It lists only the exceptions, so that a cause that nobody has thought of counts. isTry is false
// if the client only repeats the command, here or on another edge.
func OutcomeOf(refusal *protocol.Error) (_ Outcome, isTry bool) {
	switch code := refusal.Code; code {
	case protocol.Draining, protocol.CloseDraining, protocol.CloseCutOff, protocol.SettingsChanged, protocol.OutOfOrder:
		return 0, false

	case protocol.Muted:
		if refusal.Sanction.GetReason() == rights.MuteByRole.GetReason() { // that comes from a token or a policy
			return Refused, true
		}
		return Moderated, true
	case protocol.Banned, protocol.SlowMode, protocol.Held, protocol.QueueFull:
		return Moderated, true

	case protocol.Blocked:
		if refusal.Rule != "" { // one of the room's spam rules
			return Moderated, true
		}
		return Limited, true
	case protocol.RateLimited:
		return Limited, true

	default:
		if IsShed(code) {
			return Failed, true
		}
		if refusal.Rule != "" { // the site has given its reason, such as a missing ticket
			return Limited, true
		}
		return Refused, true
	}
}
