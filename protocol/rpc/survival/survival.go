// Package survival translates the loss that a shard survives, which is rpc.SurviveRegion, rpc.SurviveZone or
// rpc.SurviveNothing, for other processes and for clients. Releases up to 0.5.0 know only the first two, and pass any value
// on to their clients.
package survival

import "github.com/barrage-im/barrage/protocol/rpc"

// A Frame says what a shard survives.
type Frame interface {
	GetSurvive() string
	GetTooFewVoters() bool
}

// Encode returns the fields of a Frame.
func Encode(loss string) (survive string, tooFewVoters bool) {
	if loss == rpc.SurviveNothing {
		return rpc.SurviveZone, true
	}
	return loss, false
}

// Decode returns the loss that a frame names, or "" if it names none.
func Decode(frame Frame) string {
	if frame.GetTooFewVoters() {
		return rpc.SurviveNothing
	}
	return frame.GetSurvive()
}

// ForClients returns the field "survive" of the client protocol. It is left out if there is nothing to promise.
func ForClients(loss string) string {
	if loss == rpc.SurviveNothing {
		return ""
	}
	return loss
}
