package rooms

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

// maxRemembered bounds the rooms without members here whose settings an edge remembers. A publish to another
// one that has settings is sent twice.
const maxRemembered = 4096

// roomSettings finds the settings of rooms. A room with members on this edge has them from its feed. For the
// others, core sends them when it refuses a message that was evaluated without them.
type roomSettings struct {
	hub  *hub.Hub
	some atomic.Bool // remembered is not empty; lets publishes skip the lock

	mu         sync.Mutex // guards the field below
	remembered map[string]*hub.Settings
}

// current returns the settings of a room, and whether this edge follows them.
func (s *roomSettings) current(room string) (_ *hub.Settings, followed bool) {
	if r := s.hub.Room(room); r != nil && r.Policy() != nil {
		return r.Settings(), true
	}
	return nil, false
}

// forPublish returns the settings by which a message is evaluated. They may be out of date, because core checks that.
func (s *roomSettings) forPublish(room string) *hub.Settings {
	if settings, followed := s.current(room); followed || !s.some.Load() {
		return settings
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.remembered[room]
}

// learn takes the settings from a response of core, if it has any.
func (s *roomSettings) learn(room string, stored *rpc.RoomSettings) {
	if stored == nil {
		return
	}
	if r := s.hub.Room(room); r != nil && r.LearnSettings(stored) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.remembered, room)
	for other := range s.remembered {
		if len(s.remembered) < maxRemembered {
			break
		}
		delete(s.remembered, other)
	}
	if stored.GetDigest() != 0 {
		if s.remembered == nil {
			s.remembered = make(map[string]*hub.Settings)
		}
		s.remembered[room] = hub.NewSettings(stored)
	}
	s.some.Store(len(s.remembered) > 0)
}

// settingsFor returns the settings that decide whether a caller may use a verb.
func (s *Service) settingsFor(c Caller, verb, room string) *hub.Settings {
	if verb == token.Publish || verb == token.Speak {
		return s.settings.forPublish(room)
	}
	if r, isRequest := c.(request); isRequest && r.settings != nil {
		return r.settings
	}
	settings, _ := s.settings.current(room)
	return settings
}

// muteOf returns the mute by which the settings keep a member from publishing, or nil.
func muteOf(claims *auth.Claims, settings *hub.Settings) *rpc.Sanction {
	values := settings.Values()
	switch writers := values.GetWriters(); {
	case writers == "" || claims.Service:
	case writers == protocol.WritersModerators:
		return hub.MuteByModerators
	case !slices.ContainsFunc(values.GetTags(), func(tag string) bool { return slices.Contains(claims.Tags, tag) }):
		return hub.MuteByTags
	}
	return nil
}

// Configure prepares to change a room's settings, or to read them. Users who are no moderators read only the
// public ones.
func (s *Service) Configure(c Caller, in *wire.Configure) (Read[*wire.Configured], *protocol.Error) {
	room, verb := in.GetRoom(), token.Moderate
	reads := in.GetSet() == nil && len(in.GetClear()) == 0
	if reads {
		verb = token.Join
	}
	may, err := s.Allowed(c, verb, room)
	if reads && err != nil {
		may, _ = s.Allowed(c, token.Moderate, room)
		if may.moderates() && c.Claims().Reaches(room) {
			err = nil
		}
	}
	if err != nil {
		return nil, err
	}
	if err := protocol.CheckConfigure(in); err != nil {
		return nil, AsError(err)
	}
	if slices.ContainsFunc(in.GetSet().GetModerators(), func(user string) bool { return !c.Claims().Reaches(user) }) {
		return nil, outsidePrefix(c.Claims(), "users")
	}
	if reads {
		return limited(s, c, room, func(ctx context.Context) (*wire.Configured, *protocol.Error) {
			return s.readSettings(ctx, c, room, may)
		})
	}
	m := &rpc.Moderate{Room: room, Actor: c.Claims().User, Rank: uint32(s.rankOf(c, room, may)), Action: rpc.ActionConfigure, Configure: in}
	return limited(s, c, "", func(ctx context.Context) (*wire.Configured, *protocol.Error) {
		res, err := s.callLeader(ctx, m)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(protocol.ChangedSettings(in), "slow_mode_ms") { // only the feed brings that, and members get one push
			s.settings.learn(room, res.GetSettings())
		}
		return &wire.Configured{Room: room, Settings: res.GetSettings().Whole(res.GetSlowModeMs())}, nil
	})
}

func (s *Service) readSettings(ctx context.Context, c Caller, room string, may Permission) (*wire.Configured, *protocol.Error) {
	res, err := s.core.ReadSettings(ctx, &rpc.RoomRequest{Room: room, User: c.Claims().User, Rank: uint32(may.Rank)})
	if refusal := readRefusal(room, res.GetRefusal(), err); refusal != nil {
		return nil, refusal
	}
	settings := res.GetSettings().Whole(res.GetSlowModeMs())
	if !roleIn(c.Claims(), may.Policy, hub.NewSettings(res.GetSettings()), room).moderates() {
		settings = protocol.PublicSettings(settings)
	}
	return &wire.Configured{Room: room, Settings: settings}, nil
}

// ShownName returns a user's display name as a room's members see it.
func (s *Service) ShownName(room, name string) string {
	if name == "" {
		return ""
	}
	policy := s.policies.of(room)
	settings, _ := s.settings.current(room)
	return s.maskName(room, policy, s.policies.table().Spam(policy, settings), name)
}
