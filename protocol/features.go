package protocol

import (
	"slices"

	"github.com/barrage-im/barrage/protocol/wire"
)

// Additions to the protocol: Connected.features of the schema. An older edge ignores the fields that it does not
// know, so a client uses an addition only if its edge lists it.
const (
	FeatureReplyTo     = "reply_to"     // Publish.reply_to
	FeatureClear       = "clear"        // the action Clear
	FeatureClearHides  = "clear_hides"  // Clear deletes nothing
	FeatureMutePurge   = "mute_purge"   // Moderate.purge with a mute
	FeatureHistoryUser = "history_user" // History.user
	FeatureKeepLonger  = "keep_longer"  // the actions MuteAtLeast and BanAtLeast. Release 0.5.0 has them, but does not list this
	FeatureOtherUser   = "other_user"   // Error.other_user
)

// Features lists the additions that this version understands.
func Features() []string {
	return []string{FeatureReplyTo, FeatureClear, FeatureClearHides, FeatureMutePurge, FeatureHistoryUser, FeatureKeepLonger, FeatureOtherUser}
}

// FeatureOf returns the addition that a command needs, or "".
func FeatureOf(f *wire.ClientFrame) string {
	action := f.GetModerate().GetAction()
	switch {
	case f.GetPublish().GetReplyTo() != 0:
		return FeatureReplyTo
	case f.GetHistory().GetUser() != "":
		return FeatureHistoryUser
	case action == Clear:
		return FeatureClear
	case f.GetModerate().GetPurge() && (action == Mute || action == MuteAtLeast):
		return FeatureMutePurge
	}
	return ""
}

// CheckFeature returns Unsupported if an edge that lists these features lacks the needed one, which may be "".
func CheckFeature(listed []string, needed string) *Error {
	if needed == "" || slices.Contains(listed, needed) {
		return nil
	}
	return Errorf(Unsupported, "this server does not support %s; upgrade it, or do without", needed)
}
