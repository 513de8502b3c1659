package session

import (
	"slices"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/addition"
	"github.com/barrage-im/barrage/protocol/wire"
)

// featureRules says for each of protocol.Features whether a cluster has it. It asks the tables by which commands are
// refused, so that the list cannot differ from what works.
var featureRules = map[string]func(*rpc.ControlState) bool{
	protocol.FeatureReplyTo:    allowedByLevel(rpc.FeatureReplies),
	protocol.FeatureClear:      allowedByLevel(rpc.ActionFeature(protocol.Clear)),
	protocol.FeatureMutePurge:  allowedByLevel(rpc.PurgeFeature(protocol.Mute)),
	protocol.FeatureKeepLonger: allowedByLevel(rpc.ActionFeature(protocol.MuteAtLeast)),

	protocol.FeatureClearHides: func(state *rpc.ControlState) bool { return state.GetLevel() >= addition.LevelFloor },

	// The edge alone answers a refresh.
	protocol.FeatureOtherUser: func(*rpc.ControlState) bool { return true },

	// A read needs no level, only core nodes of the release that brought replies.
	protocol.FeatureHistoryUser: func(state *rpc.ControlState) bool {
		isOlder := func(n *rpc.Node) bool { return !n.GetRemoved() && n.GetLevel() < rpc.LevelReplies }
		return state.GetLevel() >= rpc.LevelReplies || !slices.ContainsFunc(state.GetNodes(), isOlder)
	},
}

func allowedByLevel(feature rpc.Feature) func(*rpc.ControlState) bool {
	return func(state *rpc.ControlState) bool { return feature.Require(state.GetLevel()) == nil }
}

// featuresOf returns the additions to the protocol that work in a cluster. If its state is unknown, that is all of them:
// commands then get a temporary refusal, which is better than a client's final one.
func featuresOf(state *rpc.ControlState) []string {
	return slices.DeleteFunc(protocol.Features(), func(name string) bool { return state != nil && !featureRules[name](state) })
}

// updateFeatures tells the clients if a new state has changed the features. Only one goroutine may call it.
func (s *Server) updateFeatures(state *rpc.ControlState) {
	features := featuresOf(state)
	if slices.Equal(features, *s.features.Load()) {
		return
	}

	s.features.Store(&features)
	for _, session := range s.wheel.all() {
		session.pushFeatures()
	}
}

// pushFeatures sends the current features, if the client has its reply to connect.
func (s *Session) pushFeatures() {
	s.mu.Lock()
	greeted := s.greeted
	s.mu.Unlock()

	if greeted {
		s.reply(&wire.ServerFrame{Body: &wire.ServerFrame_Features{Features: &wire.Features{Features: *s.srv.features.Load()}}})
	}
}
