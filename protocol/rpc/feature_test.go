package rpc_test

import (
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Clients act on these codes, so they stay as they were released.
func TestFeaturesKeepTheirLevelsAndCodes(t *testing.T) {
	for _, released := range []struct {
		level    uint32
		code     protocol.Code
		features []rpc.Feature
	}{
		{2, protocol.Unavailable, []rpc.Feature{rpc.FeatureDisconnect}},
		{2, protocol.Forbidden, []rpc.Feature{rpc.FeatureWebhooks, rpc.WebhookFeature(nil)}},
		{2, protocol.Unsupported, []rpc.Feature{rpc.FeaturePatternSanctions, rpc.FeaturePurge, rpc.FeatureReactions}},
		{3, protocol.Forbidden, []rpc.Feature{
			rpc.FeatureAnnouncements, rpc.FeatureBackupRecords, rpc.FeatureChecksums, rpc.FeatureLinkDrills, rpc.FeaturePlacements, rpc.FeatureRebalancing,
		}},
		{3, protocol.Unsupported, []rpc.Feature{rpc.FeatureEraseName, rpc.FeatureProfiles, rpc.FeatureSettings, rpc.ActionFeature(rpc.ActionConfigure)}},
		{4, protocol.NotFound, []rpc.Feature{rpc.FeatureOwnComments}},
		{4, protocol.Forbidden, []rpc.Feature{rpc.FeatureDrillRecords, rpc.FeaturePlacementRooms, rpc.FeaturePolicyVersions, rpc.FeatureRecovery}},
		{4, protocol.Unsupported, []rpc.Feature{
			rpc.FeatureDeleteRoom, rpc.FeatureDuration, rpc.FeatureLocks, rpc.FeatureMachines, rpc.FeatureManageUsers, rpc.FeatureStaffReads,
		}},
	} {
		for _, feature := range released.features {
			if refusal := feature.Require(released.level); refusal != nil {
				t.Errorf("at level %d: %v", released.level, refusal)
			}
			if refusal := feature.Require(released.level - 1); refusal == nil || refusal.Code != released.code {
				t.Errorf("%v below level %d: got %v, want %s", feature, released.level, refusal, released.code)
			}
		}
	}
}
