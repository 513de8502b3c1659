// Package view has the JSON with which operators see rooms. The "-o json" output of
// the commands and the admin API share it.
package view

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Room is the state of a room and the failures that it survives.
type Room struct {
	Room            string    `json:"room"`
	Shard           uint32    `json:"shard"`
	Leader          string    `json:"leader,omitempty" doc:"core node that leads the shard"`
	Epoch           string    `json:"epoch"`
	First           uint64    `json:"first" doc:"seq of the oldest retained message"`
	Head            uint64    `json:"head" doc:"seq of the newest message"`
	Members         uint64    `json:"members"`
	Bytes           uint64    `json:"bytes"`
	Created         time.Time `json:"created"`
	Active          time.Time `json:"active"`
	Survive         string    `json:"survive" doc:"what can fail without a lost message: region or zone"`
	RecoveryPointMS uint64    `json:"recovery_point_ms"`
	RecoveryTimeMS  uint64    `json:"recovery_time_ms"`
	Policy          *Policy   `json:"policy,omitempty" doc:"the policy in force, including defaults"`
}

// OfRoom converts a core node's description of a room.
func OfRoom(r *rpc.RoomDetail) Room {
	v := Room{
		Room: r.GetRoom(), Shard: r.GetShard(), Leader: r.GetLeader(), Epoch: protocol.FormatEpoch(r.GetEpoch()),
		First: r.GetFirst(), Head: r.GetHead(), Members: r.GetMembers(), Bytes: r.GetBytes(),
		Created: time.UnixMilli(r.GetCreatedMs()).UTC(), Active: time.UnixMilli(r.GetActiveMs()).UTC(),
		Survive: r.GetSurvive(), RecoveryPointMS: r.GetRecoveryPointMs(), RecoveryTimeMS: r.GetRecoveryTimeMs(),
	}
	if p := r.GetPolicy(); p != nil {
		v.Policy = OfPolicy(p)
	}
	return v
}

// Message is one message of a room's history.
type Message struct {
	Seq    uint64    `json:"seq"`
	Time   time.Time `json:"time"`
	Sender string    `json:"sender"`
	Name   string    `json:"name,omitempty"`
	Kind   string    `json:"kind,omitempty"`
	Text   string    `json:"text,omitempty"`
	Data   []byte    `json:"data,omitempty"`

	Retracts uint64 `json:"retracts,omitempty" doc:"seq of the message that this one retracts"`
	Gone     string `json:"gone,omitempty" doc:"why the message no longer has content"`
	Shadow   bool   `json:"shadow,omitempty" doc:"shown to its sender and to moderators only"`
	Purge    string `json:"purge,omitempty" doc:"user whose earlier messages this one retracts, all of them"`
}

// OfRecords decodes a page of history.
func OfRecords(records []byte) ([]Message, error) {
	var batch wire.Batch // encoded records are a batch that has only this field
	if err := proto.Unmarshal(records, &batch); err != nil {
		return nil, fmt.Errorf("read records: %w", err)
	}
	messages := []Message{}
	for _, m := range batch.GetMessages() {
		messages = append(messages, Message{
			m.GetSeq(), time.UnixMilli(m.GetTimeMs()).UTC(), m.GetSender(), m.GetName(), m.GetKind(), m.GetText(), m.GetData(),
			m.GetRetracts(), m.GetGone(), m.GetShadow(), m.GetPurge(),
		})
	}
	return messages, nil
}

// Moderation is a room's slow mode and its sanctions.
type Moderation struct {
	Room       string     `json:"room"`
	SlowModeMS uint32     `json:"slow_mode_ms" doc:"0: the value of the room's policy"`
	Sanctions  []Sanction `json:"sanctions"`
}

// Sanction is a mute or a ban of a user in a room.
type Sanction struct {
	User   string     `json:"user"`
	Action string     `json:"action" doc:"mute or ban"`
	Until  *time.Time `json:"until,omitempty" doc:"absent: until it is lifted"`
	By     string     `json:"by"`
	Rank   string     `json:"rank" doc:"rank of the user who imposed it"`
	Reason string     `json:"reason,omitempty"`
	Rooms  string     `json:"rooms,omitempty" doc:"pattern of the rooms where it applies; absent: only this one"`
}

// OfModeration converts a core node's moderation of a room.
func OfModeration(room string, m *rpc.Moderation) Moderation {
	v := Moderation{Room: room, SlowModeMS: m.GetSlowModeMs(), Sanctions: []Sanction{}}
	for _, s := range m.GetSanctions() {
		one := Sanction{User: s.GetUser(), Action: s.GetAction(), By: s.GetActor(), Rank: rankName(s.GetRank()), Reason: s.GetReason(), Rooms: s.GetRooms()}
		if s.GetUntilMs() != 0 {
			one.Until = new(time.UnixMilli(s.GetUntilMs()).UTC())
		}
		v.Sanctions = append(v.Sanctions, one)
	}
	return v
}

func rankName(rank uint32) string {
	names := map[rpc.Rank]string{
		rpc.Rank_MEMBER: protocol.RoleMember, rpc.Rank_MODERATOR: protocol.RoleModerator, rpc.Rank_OWNER: protocol.RoleOwner, rpc.Rank_OPERATOR: "operator",
		rpc.Rank_BACK_END: "back end",
	}
	return cmp.Or(names[rpc.Rank(rank)], fmt.Sprint("rank ", rank))
}
