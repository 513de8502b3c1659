// Package service has the JSON with which operators see rooms. The "-o json" output of
// the commands and the admin API share it.
package service

import (
	"cmp"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Room is the state of a room and the failures that it survives.
type Room struct {
	Room            string    `json:"room"`
	Shard           uint32    `json:"shard"`
	Leader          string    `json:"leader,omitempty" doc:"core node that leads the shard"`
	Placement       string    `json:"placement,omitempty" doc:"that has the shard now"`
	Home            string    `json:"home,omitempty" doc:"of the placement; absent: any region"`
	Voters          uint32    `json:"voters,omitempty" doc:"of the shard; with one or two, it stops when any of them fails"`
	Epoch           string    `json:"epoch"`
	First           uint64    `json:"first" doc:"seq of the oldest retained message"`
	Head            uint64    `json:"head" doc:"seq of the newest message"`
	Members         uint64    `json:"members"`
	Bytes           uint64    `json:"bytes"`
	Created         time.Time `json:"created"`
	Active          time.Time `json:"active"`
	Survive         string    `json:"survive" doc:"what can fail without a lost message: region or zone. It is zone also with too few voters for that: see voters"`
	RecoveryPointMS uint64    `json:"recovery_point_ms" doc:"how much of the newest history the loss of a region would cost now"`
	RecoverySource  string    `json:"recovery_source,omitempty" doc:"what is left after the loss of a region: quorum, replica, backup or none"`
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
		Placement: r.GetPlacement(), Home: r.GetHome(), Voters: r.GetVoters(), RecoverySource: r.GetRecoverySource(),
	}
	if p := r.GetPolicy(); p != nil {
		v.Policy = OfPolicy(p)
	}
	return v
}

// Survives returns the loss that the room survives: region, zone or nothing.
func (r *Room) Survives() string { return rpc.SurvivesWith(r.Survive, int(r.Voters)) }

// Moderation is a room's slow mode and its sanctions.
type Moderation struct {
	Room       string     `json:"room"`
	SlowModeMS uint32     `json:"slow_mode_ms" doc:"0: the value of the room's policy"`
	Sanctions  []Sanction `json:"sanctions"`
	Cursor     string     `json:"cursor,omitempty" doc:"there are more: pass this cursor to get them"`
}

// Sanction is a mute or a ban of a user in a room.
type Sanction struct {
	User   string     `json:"user"`
	Action string     `json:"action" enum:"sanction" doc:"mute or ban"`
	Until  *time.Time `json:"until,omitempty" doc:"absent: until it is lifted"`
	By     string     `json:"by"`
	Rank   string     `json:"rank" doc:"rank of the user who imposed it"`
	Reason string     `json:"reason,omitempty"`
	Rooms  string     `json:"rooms,omitempty" doc:"pattern of the rooms where it applies; absent: only this one"`
}

// OfModeration converts a core node's moderation of a room.
func OfModeration(room string, m *rpc.Moderation) Moderation {
	v := Moderation{Room: room, SlowModeMS: m.GetSlowModeMs(), Sanctions: []Sanction{}, Cursor: m.GetCursor()}
	for _, s := range m.GetSanctions() {
		one := Sanction{User: s.GetUser(), Action: s.GetAction(), By: s.GetActor(), Rank: rankName(s.GetRank()), Reason: s.GetReason(), Rooms: s.GetRooms()}
		if s.GetUntilMs() != 0 {
			one.Until = new(time.UnixMilli(s.GetUntilMs()).UTC())
		}
		v.Sanctions = append(v.Sanctions, one)
	}
	return v
}

// NoteOn returns a remark on a moderation of a room that does not exist, or "". Such a
// moderation works, but the room's name may be mistyped.
func NoteOn(room string, res *rpc.Result) string {
	if rpc.IsPattern(room) || res.GetEpoch() != 0 || res.GetItem() != nil {
		return ""
	}
	return fmt.Sprintf("there is no room %s at the moment; the change applies when it is created", room)
}

func rankName(rank uint32) string {
	names := map[rpc.Rank]string{
		rpc.Rank_MEMBER: protocol.RoleMember, rpc.Rank_MODERATOR: protocol.RoleModerator, rpc.Rank_OWNER: protocol.RoleOwner, rpc.Rank_OPERATOR: "operator",
		rpc.Rank_BACK_END: "back end",
	}
	return cmp.Or(names[rpc.Rank(rank)], fmt.Sprint("rank ", rank))
}
