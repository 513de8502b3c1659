package rpc

import (
	"cmp"
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol"
)

// Values of Policy.track.
const (
	TrackOff    = "off"
	TrackOn     = "on"
	TrackPublic = "public" // the comments are read without a token
)

// Values of Policy.keep.
const (
	KeepForever   = "forever"
	KeepRetention = "retention"
)

// The quota of a room that is kept forever. Retractions count as messages.
const (
	DefaultQuotaMessages = 2_000_000
	DefaultQuotaBytes    = 512 << 20
	MaxQuotaMessages     = 5_000_000 // a read of a whole track visits each of them, and must end within its timeout
)

// TrackEndMS is after the last position that a comment can have.
const TrackEndMS = uint32(protocol.MaxPosition/time.Millisecond) + 1

// TrackEnd returns the first position after the end of a video. durationMS is the room's setting duration_ms;
// if it is 0 (not set), every position is allowed.
func TrackEnd(durationMS uint32) uint32 {
	if durationMS == 0 {
		return TrackEndMS
	}
	return durationMS + 1
}

// ChangesDuration reports whether a command sets or clears duration_ms, which needs LevelDuration.
func ChangesDuration(m *Moderate) bool {
	return slices.Contains(protocol.ChangedSettings(m.GetConfigure()), "duration_ms")
}

// IsTrack reports whether a room with policy p is a track. A moderation feed never is, whichever pattern matches it.
func IsTrack(p *Policy, room string) bool {
	return (p.GetTrack() == TrackOn || p.GetTrack() == TrackPublic) && !protocol.IsFeed(room)
}

// KeepsForever reports whether retention is off in a room with policy p. kept reports whether retention was
// off until now. Only KeepRetention turns it on again, so that a policy that is removed by mistake deletes
// nothing. A moderation feed always expires, because it has copies of texts that no retraction reaches.
func KeepsForever(p *Policy, room string, kept bool) bool {
	if p.GetKeep() == KeepRetention {
		return false
	}
	return kept || IsTrack(p, room) || p.GetKeep() == KeepForever && !protocol.IsFeed(room)
}

// QuotaOf returns how much a room with policy p may store if it is kept forever.
func QuotaOf(p *Policy) (messages, bytes uint64) {
	messages = min(cmp.Or(uint64(p.GetQuotaMessages()), DefaultQuotaMessages), MaxQuotaMessages)
	bytes = min(cmp.Or(p.GetQuotaBytes(), DefaultQuotaBytes), MaxRetainBytes)
	return messages, bytes
}
