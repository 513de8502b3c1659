package client

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/protocol/wire"
)

var (
	// ErrClosed: the client was closed by Close, or by a permanent error, which it then
	// wraps.
	ErrClosed = errors.New("client: closed")
	// ErrOutcomeUnknown: the publish was sent but not answered in time. It may have been
	// accepted. It is safe to send it again with the same Message.Key within
	// protocol.KeyWindow; to do so, set the key yourself.
	ErrOutcomeUnknown = errors.New("client: outcome unknown: the message was sent and may have been accepted")
	// ErrNotSent: the publish was never sent, or every attempt was refused temporarily.
	// It was not accepted.
	ErrNotSent = errors.New("client: not sent")
	// ErrTimeout: Config.PublishTimeout has passed. It is returned together with
	// ErrOutcomeUnknown or ErrNotSent.
	ErrTimeout = errors.New("client: publish timed out")
	// ErrUserChanged: the client has connected as another user, or Reconnect was called before any
	// connection had named the user. So a publish or a call is not sent or repeated. For a publish
	// it is returned together with ErrOutcomeUnknown or ErrNotSent.
	ErrUserChanged = errors.New("client: the new token may be for another user")
	// ErrFull: Config.MaxPending publishes are waiting for a response.
	ErrFull = errors.New("client: too many publishes pending; wait for some to complete")
)

// Message is one message of a room, received or to be published. Only Key, Kind, Text,
// Data, ReplyTo with Epoch, Danmaku and Traceparent are used for a publish; the server sets the rest.
type Message struct {
	Seq    uint64
	Epoch  string    // of the room; seq is unique within an epoch
	Time   time.Time // when it was committed
	Sender string    // user id
	Name   string    // the sender's display name, may be empty

	Key  string // publish only: unique per message; empty means random
	Kind string
	Text string
	Data []byte // must not be changed after the call
	// ReplyTo is the seq of the message that this one answers, or 0. That message may be
	// retracted, or no longer in the history. A received message is forwarded without it.
	// Give that message's Epoch too: the reply then fails with protocol.EpochChanged if the seq
	// may be another one's by now. Room.Publish fills in the epoch of Room.Position.
	ReplyTo uint64
	// Danmaku is the position of a comment in a video. A track requires it, and other rooms
	// refuse it. It must not be changed after the call.
	Danmaku *Danmaku
	// Traceparent is for publishes only: the W3C trace context of the caller, such as
	// 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01. If the token grants
	// "trace", the delivery of the message becomes part of that trace. Empty means none.
	Traceparent string

	// Retracts is the seq of an earlier message that this one retracts: stop showing it.
	// Text is the reason.
	Retracts uint64
	// Purge is a user whose earlier messages are all retracted by this one: stop showing
	// them. Retracts is then the seq of one of them, or equal to Seq.
	// It is protocol.PurgeAll if the room was cleared or deleted: stop showing all earlier messages.
	Purge string
	// Cleared is set with protocol.PurgeAll if the room was cleared, and not deleted.
	Cleared bool
	// Gone says why the message has no content: protocol.GoneRetracted, or
	// protocol.GoneWithheld for a message that this user may not see. Do not show a
	// withheld message.
	Gone string
	// Shadow: only the sender and moderators receive the message. Only moderators see this
	// flag; other senders receive their own message without it.
	Shadow bool
	// Moderator: the sender was a moderator or an owner. Samples never leave such a
	// message out.
	Moderator bool
	// BackEnd: the application's back end has published it, perhaps as another user. No client
	// can set that.
	BackEnd bool
	// Reserved: a back end has published it, with a kind that the policy reserves. Samples never
	// leave such a message out.
	Reserved bool
	Profile  *Profile // of the sender; nil: none
	// Live: the message arrived as it was published. It is false for the messages of
	// JoinOptions.Recent, for those that were missed while away, and in History.
	Live bool
}

// Profile is what a user's token says about the user, for others to see.
type Profile struct {
	Badges []string
	Color  string // #rrggbb
	Avatar string // an https URL, or a path that begins with /
}

// Ack is the acknowledgement of a committed message.
type Ack struct {
	Seq       uint64
	Epoch     string
	Time      time.Time
	Survive   string // the largest failure that the message survives: "region" or "zone"; empty with fewer than three voters
	Duplicate bool   // an earlier attempt with this key was already accepted
	Key       string // the key of the publish
	// Verdict is protocol.VerdictMask if the room's filter replaced words; Text is then
	// the text that was published.
	Verdict string
	Text    string
	Rule    string // the spam rule that changed the text, if one did
}

// Position is a position in a room: everything up to Seq was delivered.
type Position struct {
	Epoch string
	Seq   uint64
}

// Gap is a range of messages that the application will not receive. One of them may have
// retracted a message that is still shown: use History to read the current state. After the
// reasons "trimmed" and "epoch" that is not possible, so stop showing the earlier messages. The
// reason "merged" comes from a sample, and samples never leave out a retraction.
type Gap struct {
	First, Last uint64 // inclusive, in Epoch; Last < First when no seq is known
	Reason      string // "trimmed", "slow", "epoch", "merged"
	Epoch       string // epoch of the following messages
	Was         string // the previous epoch, if Reason is "epoch"
}

// Count returns the number of messages in the gap, or 0 if it is unknown.
func (g Gap) Count() uint64 {
	if g.Last < g.First {
		return 0
	}
	return g.Last - g.First + 1
}

// Presence is a change of a room's membership. Joined and Left are present
// only when the room's policy requests events.
type Presence struct {
	Members      uint64
	Joined, Left []Member
}

// Member is one user of a room.
type Member struct {
	User     string
	Name     string
	Sessions uint32
	Profile  *Profile // nil: none
}

// Phase is the state of a connection.
type Phase uint8

// The phases.
const (
	Connecting Phase = iota // dialling
	Connected
	Waiting // disconnected; the next attempt follows after State.Retry
	Closed  // closed permanently; State.Err has the reason
)

func (p Phase) String() string {
	switch p {
	case Connecting:
		return "connecting"
	case Connected:
		return "connected"
	case Waiting:
		return "waiting"
	case Closed:
		return "closed"
	}
	return fmt.Sprintf("phase_%d", uint8(p))
}

// State is the state of the client's connection.
type State struct {
	Phase    Phase
	Endpoint string        // connected to, or being tried
	Retry    time.Duration // Waiting: until the next attempt
	Err      error         // Waiting: what ended the connection; Closed: why
	Moved    bool          // Connected: replaced a working connection without interruption
}

// Info is what the server reported when the connection began.
type Info struct {
	Session  string
	User     string
	Name     string
	Region   string
	Edge     string
	Endpoint string
	Expires  time.Time // when the token expires; zero means never
	Limits   Limits
	// Heartbeat is how long the connection may be silent before the server sends a
	// heartbeat. HeartbeatTimeout is how long a response may take.
	Heartbeat        time.Duration
	HeartbeatTimeout time.Duration

	resume string
}

// Limits are the server's limits for this session.
type Limits struct {
	FrameBytes   int // largest client frame
	MessageBytes int // largest Text + Data
	Rooms        int
	Outstanding  int // publishes in flight
	History      int // messages per page
	KeyWindow    time.Duration
}

// JoinOptions set where a join begins. With Since it continues after that position.
// Without Since, it begins at the head, preceded by up to Recent messages.
type JoinOptions struct {
	Recent int // a number above protocol.MaxRecent means that many
	Since  *Position
	// Samples accepts a sample of a busy room, at the deliver_rate of its policy. OnGap reports
	// what is left out, with the reason "merged". That may include the user's own messages: show
	// them when their Ack arrives.
	Samples bool
	// DeliverRate requests a sample at one of protocol.DeliverRates, whatever the policy says.
	DeliverRate uint32
	// Rejoin keeps the room open when the user is banned, or is refused by its token, the
	// room's policy or the admission check. OnState then reports Err with Rejoining, and the
	// client joins again until it succeeds: at the ban's end, with every new token or
	// connection, and else after 1 s, doubling to 15 s. Messages continue where they stopped.
	// Join waits in the same way, until its context ends.
	Rejoin bool
}

// Events are a room's callbacks; nil ones are skipped. All callbacks of a client run one
// at a time on one goroutine. While one runs, up to about 4 MiB of events are buffered.
// Then the client stops reading, and after a while the server closes the connection
// because the client is too slow. PublishAsync may be called in a callback. Call Publish,
// History and other blocking methods from another goroutine. Close must not be called in
// a callback.
type Events struct {
	OnMessages func([]Message) // in order, each message once; the callback may keep the slice
	OnGap      func(Gap)
	OnPresence func(Presence)
	OnState    func(RoomState)
	// OnSanction: the user was muted, unmuted or banned just now. After a ban the room is
	// lost. OnState is called too, and also has sanctions that were given while the client
	// was away.
	OnSanction func(Sanction)
	// OnDenial: a held message of the user will not be published. It is missed while the client is away.
	OnDenial func(Denial)
	// OnSettings gets the settings that every member sees: after the first join, and when they change.
	OnSettings func(Settings)
	// OnReactions gets the room's totals after the join, and then their changes, at most
	// twice a second. Without it the server sends none.
	OnReactions func([]Reaction)
}

// HistoryOptions select a page. From is inclusive; 0 means the oldest message, or the
// newest one if Reverse is set.
type HistoryOptions struct {
	From    uint64
	Limit   int // at most Limits.History; 0 means 100
	Reverse bool
	Epoch   string // if set and different from the room's, the call fails with protocol.EpochChanged

	// Time replaces From: the page begins at this time or, if Reverse is set, ends before it. Servers of release 0.2.0
	// and earlier cannot do that, and the call fails with protocol.Unsupported.
	Time time.Time
	// Earlier makes the page begin this many messages before Time. It must be less than Limit.
	Earlier int

	// User selects the messages of one user. It is for moderators, and needs Reverse. Continue with
	// Page.NextFrom while Page.More is set, even after a short or empty page.
	User string
}

// Page is a page of history, in ascending order even if Reverse was set.
type Page struct {
	Epoch    string
	First    uint64 // oldest seq in the history
	Floor    uint64 // a clearing has hidden the messages before this seq from viewers, but not from this reader; 0: none
	Head     uint64 // newest
	More     bool   // there are more messages in the requested direction
	Messages []Message
	TimeSeq  uint64 // with HistoryOptions.Time: seq of the first message at or after it, or Head+1
	NextFrom uint64 // with HistoryOptions.User and More: From of the next call
}

// MembersPage is a page of a room's members.
type MembersPage struct {
	Members    []Member
	Cursor     string // for the next page; empty at the end
	Total      uint64
	CountsOnly bool // the room is above its roster limit and keeps only the number of members
}

func toMessage(epoch string, m *wire.Message) Message {
	return Message{
		Seq:       m.GetSeq(),
		Epoch:     cmp.Or(m.GetEpoch(), epoch),
		Time:      time.UnixMilli(m.GetTimeMs()),
		Sender:    m.GetSender(),
		Name:      m.GetName(),
		Kind:      m.GetKind(),
		Text:      m.GetText(),
		Data:      m.GetData(),
		Retracts:  m.GetRetracts(),
		Gone:      m.GetGone(),
		Shadow:    m.GetShadow(),
		Purge:     m.GetPurge(),
		Cleared:   m.GetCleared(),
		ReplyTo:   m.GetReplyTo(),
		Moderator: m.GetModerator(),
		BackEnd:   m.GetBackEnd(),
		Reserved:  m.GetReserved(),
		Profile:   toProfile(m.GetProfile()),
		Danmaku:   toDanmaku(m.GetDanmaku()),
	}
}

func toProfile(p *wire.Profile) *Profile {
	if p == nil {
		return nil
	}
	return &Profile{p.GetBadges(), p.GetColor(), p.GetAvatar()}
}

func toMessages(epoch string, list []*wire.Message) []Message {
	out := make([]Message, len(list))
	for i, m := range list {
		out[i] = toMessage(epoch, m)
	}
	return out
}

func toMembers(list []*wire.Member) []Member {
	if len(list) == 0 {
		return nil
	}
	out := make([]Member, len(list))
	for i, m := range list {
		out[i] = Member{User: m.GetUser(), Name: m.GetName(), Sessions: m.GetSessions(), Profile: toProfile(m.GetProfile())}
	}
	return out
}
