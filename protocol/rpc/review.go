package rpc

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Actions of Moderate that clients do not know by these names.
const (
	ActionConfigure  = "configure"   // changes a room's settings
	ActionHold       = "hold"        // an edge adds a message to the review queue
	ActionRetractOwn = "retract_own" // a member retracts a message, if it is the author
	ActionNote       = "note"        // a core node tells a moderation feed of a report or a decision
)

// SpamActor gives the mutes of the spam rule "hits". It is not a valid user id.
const SpamActor = "spam rules"

// FactsOf returns a message's sender attributes, encoded for Publish.facts.
func FactsOf(m *wire.Message) []byte {
	profile, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m.GetProfile()) // it was decoded, so it can be encoded
	return protocol.AppendFacts(nil, m.GetBackEnd(), profile)
}

// DecodeProfile decodes the profile of a token or a member. It returns nil if there is none.
func DecodeProfile(encoded []byte) *wire.Profile {
	p := &wire.Profile{}
	if len(encoded) == 0 || proto.Unmarshal(encoded, p) != nil {
		return nil
	}
	return p
}

// Err returns a refusal as an error, or nil if there is none.
func (r *Refusal) Err() *protocol.Error {
	if r == nil {
		return nil
	}
	return &protocol.Error{Code: protocol.Code(r.GetCode()), Message: r.GetMessage()}
}

// Whole returns a copy of the settings with the room's slow mode. s may be nil.
func (s *RoomSettings) Whole(slowModeMS uint32) *wire.Settings {
	whole := &wire.Settings{SlowModeMs: slowModeMS}
	if !s.Empty() {
		proto.Merge(whole, s.GetSettings())
	}
	return whole
}

// Empty reports whether no setting has a value or a lock. s may be nil.
func (s *RoomSettings) Empty() bool {
	return s.GetSettings() == nil || len(s.GetSettings().GetLocked())+len(protocol.ChangedSettings(&wire.Configure{Set: s.GetSettings()})) == 0
}

// Version returns the version of the settings; 0 if s is nil.
func (s *RoomSettings) Version() uint64 { return s.GetSettings().GetVersion() }
