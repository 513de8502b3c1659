package rights

import (
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/token"
)

// An Action is something that needs a right.
type Action uint8

// The actions. The zero value is allowed to nobody.
const (
	Join         Action = iota + 1 // join a room, over a connection or with Server-Sent Events
	History                        // read a room's history, an export or a track
	Members                        // list or count a room's members
	ReadSettings                   // read a room's settings; only moderators see all of them
	Publish                        // send a message or a reaction
	Speak                          // publish as another user, or import comments
	Report                         // report a message
	RetractOwn                     // retract one's own message; core checks who the author is
	Moderate                       // review messages, read one user's messages, lift and list sanctions, and change settings
	Appoint                        // name a user in the settings; core lets only owners change that list
	Remove                         // retract or purge messages, or clear a room
	Sanction                       // mute or ban a user
	Kick                           // remove a user from one room
	DeleteRoom                     // delete a room or a track
	ManageUser                     // disconnect, erase or ban a user in all rooms of a pattern
	numActions
)

// A rule says what an action needs.
type rule struct {
	verbs    []string // the token must grant at least one of these
	refusal  string   // the error message if it grants none
	writes   bool     // a mute forbids it
	inFeed   bool     // moderators may also do it in the moderation feed
	ownUsers bool     // its target must be a user of the caller's issuer
}

var rules = func() [numActions]rule {
	table := [numActions]rule{
		0:            {refusal: "nobody may do this"},
		Join:         {verbs: []string{token.Join}, inFeed: true},
		History:      {verbs: []string{token.History}, inFeed: true},
		Members:      {verbs: []string{token.Members}, inFeed: true},
		ReadSettings: {verbs: []string{token.Join, token.Moderate}, inFeed: true},
		Publish:      {verbs: []string{token.Publish, token.Speak}, writes: true},
		Speak:        {verbs: []string{token.Speak}, writes: true, ownUsers: true, refusal: "the token does not allow speak in this room, so it can only publish as its own user"},
		Report:       {verbs: []string{token.Join, token.Moderate}},
		RetractOwn:   {verbs: []string{token.Join}},
		Moderate:     {verbs: []string{token.Moderate}},
		Appoint:      {verbs: []string{token.Moderate}, ownUsers: true},
		Remove:       {verbs: []string{token.Moderate}},
		Sanction:     {verbs: []string{token.Moderate}},
		Kick:         {verbs: []string{token.Manage}},
		DeleteRoom:   {verbs: []string{token.DeleteRoom}},
		ManageUser:   {verbs: []string{token.Manage}, ownUsers: true, refusal: "the token does not allow manage in all rooms that this would affect"},
	}
	for i := range table {
		if r := &table[i]; r.refusal == "" {
			r.refusal = "the token does not allow " + r.verbs[0] + " in this room"
		}
	}
	return table
}()

// ActionOf returns the Action that a caller must be allowed in order to send a moderation command, such as protocol.Ban.
func ActionOf(moderation string) Action {
	switch moderation {
	case protocol.Retract, protocol.Purge, protocol.Clear:
		return Remove
	case protocol.Mute, protocol.Ban, protocol.MuteAtLeast, protocol.BanAtLeast:
		return Sanction
	case protocol.Report:
		return Report
	}
	return Moderate
}
