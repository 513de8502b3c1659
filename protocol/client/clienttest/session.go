package clienttest

import (
	"bytes"
	"cmp"
	"io"
	"maps"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A session is one connection: both the client.Conn and the edge behind it. Commands run
// on the goroutine that writes them.
type session struct {
	s        *Server
	id       string
	endpoint string
	enc      protocol.Encoding
	cond     sync.Cond

	// Guarded by Server.mu.
	user    string
	name    string
	orders  map[string]order // by room
	joined  map[string]bool
	joins   map[string]*wire.Join // the last one of each room
	watches map[string]bool       // rooms whose reactions it has requested since it joined
	out     []byte                // to the client
	broken  bool
	mute    bool // nothing is sent or received
	late    bool // frames to the client are delayed

	// Owned by the reader.
	reading []byte
}

// ReadFrame returns the next frame from the server.
func (e *session) ReadFrame() ([]byte, error) {
	if len(e.reading) == 0 {
		e.s.mu.Lock()
		for (len(e.out) == 0 || e.late) && !e.broken {
			e.cond.Wait()
		}
		e.reading, e.out = e.out, nil
		e.s.mu.Unlock()
		if len(e.reading) == 0 {
			return nil, io.ErrUnexpectedEOF
		}
	}
	var frame []byte
	var err error
	if e.enc == protocol.JSON {
		frame, e.reading, _ = bytes.Cut(e.reading, []byte{'\n'})
	} else {
		frame, e.reading, err = protocol.NextFrame(e.reading, protocol.MaxServerFrame)
	}
	return frame, err
}

// WriteFrames executes the commands in image.
func (e *session) WriteFrames(image []byte) error {
	e.s.mu.Lock()
	defer e.s.mu.Unlock()
	for len(image) > 0 {
		if e.broken {
			return io.ErrClosedPipe
		}
		var raw []byte
		var err error
		if e.enc == protocol.JSON {
			raw, image, _ = bytes.Cut(image, []byte{'\n'})
		} else if raw, image, err = protocol.NextFrame(image, protocol.MaxClientFrame); err != nil {
			return err
		}
		f, err := protocol.DecodeClient(e.enc, raw)
		if err != nil {
			return err
		}
		e.handleLocked(f)
	}
	return nil
}

// Close breaks the connection.
func (e *session) Close() error {
	e.s.mu.Lock()
	defer e.s.mu.Unlock()
	e.breakLocked()
	return nil
}

func (e *session) breakLocked() {
	if !e.broken {
		e.broken = true
		delete(e.s.sessions, e)
		e.cond.Broadcast()
	}
}

func (e *session) sendLocked(f *wire.ServerFrame) {
	if e.mute {
		return
	}
	if e.s.Deliver != nil {
		f = e.s.Deliver(f)
		if f == nil {
			return
		}
	}
	e.out = protocol.AppendServer(e.out, e.enc, f)
	e.cond.Signal()
}

func (e *session) handleLocked(f *wire.ClientFrame) {
	if e.mute {
		return
	}
	var reply *wire.ServerFrame
	if hook := e.s.Command; hook != nil && f.GetConnect() == nil {
		reply = hook(e.endpoint, f)
		if p := f.GetPublish(); p != nil && reply.GetError() != nil {
			e.advanceOrderLocked(p, reply)
		}
	}
	if reply == nil {
		reply = e.respondLocked(f)
	}
	if reply != nil && !e.broken {
		reply.Id = f.GetId()
		e.sendLocked(reply)
		if reply.GetClose() != nil {
			e.breakLocked()
		}
	}
}

func (e *session) respondLocked(f *wire.ClientFrame) *wire.ServerFrame {
	switch c := f.GetCommand().(type) {
	case *wire.ClientFrame_Connect:
		return e.connectLocked(c.Connect)
	case *wire.ClientFrame_Refresh:
		e.s.tokens = append(e.s.tokens, c.Refresh.GetToken())
		return &wire.ServerFrame{Body: &wire.ServerFrame_Refreshed{Refreshed: &wire.Refreshed{ExpiresMs: e.s.expiry()}}}
	case *wire.ClientFrame_Join:
		return e.joinLocked(c.Join)
	case *wire.ClientFrame_Leave:
		if !e.joined[c.Leave.GetRoom()] {
			return Refusal(&protocol.Error{Code: protocol.NotJoined})
		}
		delete(e.joined, c.Leave.GetRoom())
		return &wire.ServerFrame{Body: &wire.ServerFrame_Left{Left: &wire.Left{Room: c.Leave.GetRoom()}}}
	case *wire.ClientFrame_Publish:
		return e.publishLocked(c.Publish)
	case *wire.ClientFrame_History:
		return e.historyLocked(c.History)
	case *wire.ClientFrame_Members:
		return e.membersLocked(c.Members)
	case *wire.ClientFrame_Moderate:
		return e.moderateLocked(c.Moderate)
	case *wire.ClientFrame_Configure:
		return e.configureLocked(c.Configure)
	case *wire.ClientFrame_Review:
		return e.reviewLocked(c.Review)
	case *wire.ClientFrame_Sanctions:
		return e.sanctionsLocked(c.Sanctions)
	case *wire.ClientFrame_React:
		return e.reactLocked(c.React)
	case *wire.ClientFrame_WatchReactions:
		return e.watchLocked(c.WatchReactions.GetRoom())
	case *wire.ClientFrame_Ping:
		return &wire.ServerFrame{Body: &wire.ServerFrame_Pong{Pong: &wire.Pong{TimeMs: time.Now().UnixMilli()}}}
	}
	return nil
}

// Refusal returns the frame for an error.
func Refusal(e *protocol.Error) *wire.ServerFrame {
	return &wire.ServerFrame{Body: &wire.ServerFrame_Error{Error: protocol.WireError(e)}}
}

// CloseFrame returns the last frame of a connection.
func CloseFrame(code protocol.Code, hint *wire.Reconnect) *wire.ServerFrame {
	return &wire.ServerFrame{Body: &wire.ServerFrame_Close{Close: &wire.Close{Code: uint32(code), Name: code.Name(), Reconnect: hint}}}
}

func (s *Server) expiry() int64 {
	if s.TokenLife == 0 {
		return 0
	}
	return time.Now().Add(s.TokenLife).UnixMilli()
}

func (e *session) connectLocked(c *wire.Connect) *wire.ServerFrame {
	e.s.tokens = append(e.s.tokens, c.GetToken())
	if e.s.Connect != nil {
		if reply := e.s.Connect(e.endpoint, c); reply != nil {
			return reply
		}
	}
	e.user, e.name = "anonymous", ""
	if t := c.GetToken(); t != "" {
		e.user = t
		if name, ok := strings.CutPrefix(t, "anonymous:"); ok {
			e.user, e.name = name, protocol.CleanName(name)
		}
	}
	return &wire.ServerFrame{Body: &wire.ServerFrame_Connected{Connected: &wire.Connected{
		Session: e.id, User: e.user, Name: e.name, Region: cmp.Or(e.s.Regions[e.endpoint], "local"), Edge: e.endpoint, Limits: e.s.Limits, Heartbeat: e.s.Heartbeat,
		ExpiresMs: e.s.expiry(), Endpoints: e.s.Endpoints, Resume: e.id, TimeMs: time.Now().UnixMilli(),
	}}}
}

func (e *session) joinLocked(j *wire.Join) *wire.ServerFrame {
	if e.joined[j.GetRoom()] {
		return Refusal(&protocol.Error{Code: protocol.AlreadyJoined})
	}
	if refusal := e.checkReaderLocked(j.GetRoom()); refusal != nil {
		return refusal
	}
	if err := protocol.CheckDeliverRate(j.GetDeliverRate()); err != nil {
		return Refusal(&protocol.Error{Code: protocol.BadArgument, Message: err.Error()})
	}
	r := e.s.roomLocked(j.GetRoom())
	resumes := j.Since != nil && cmp.Or(j.GetEpoch(), r.epoch) == r.epoch
	switch {
	case j.GetRecent() > protocol.MaxRecent:
		return tooHigh("recent", protocol.MaxRecent)
	case len(e.joined) >= cmp.Or(int(e.s.Limits.GetRooms()), protocol.MaxRooms):
		return refuse(protocol.TooManyRooms, "this connection is in too many rooms; leave one first")
	case resumes && j.GetSince() > r.head():
		return Refusal(&protocol.Error{Code: protocol.Future, Message: "since is beyond the room's newest message", First: r.first, Head: r.head(), Epoch: r.epoch})
	}
	r.exists = true
	e.joins[j.GetRoom()] = j
	e.joined[j.GetRoom()] = true
	delete(e.watches, j.GetRoom())
	m := &wire.Joined{
		Room: j.GetRoom(), Epoch: r.epoch, Head: r.head(), First: r.first, Members: e.s.countLocked(j.GetRoom()), Survive: "zone",
		State: e.stateLocked(j.GetRoom()),
	}
	m.Role, m.Rights = e.rightsLocked(j.GetRoom())
	from := max(r.first, r.head()+1-min(uint64(j.GetRecent()), r.head()))
	switch {
	case j.Since == nil:
	case !resumes:
		m.Gap = &wire.Gap{Room: j.GetRoom(), Reason: "epoch", Epoch: r.epoch, First: j.GetSince() + 1}
	default:
		from = j.GetSince() + 1
		m.Recovered = from >= r.first
		if !m.Recovered {
			m.Gap = &wire.Gap{Room: j.GetRoom(), Reason: "trimmed", Epoch: r.epoch, First: from, Last: r.first - 1}
			from = r.first
		}
	}
	if from <= r.head() {
		m.Messages = r.log[from-r.first:]
	}
	return &wire.ServerFrame{Body: &wire.ServerFrame_Joined{Joined: m}}
}

func (e *session) historyLocked(h *wire.History) *wire.ServerFrame {
	r := e.s.roomLocked(h.GetRoom())
	if refusal := cmp.Or(e.checkReaderLocked(h.GetRoom()), r.checkHistory(h)); refusal != nil {
		return refusal
	}
	low, high := max(h.GetFrom(), r.first), r.head()
	var timeSeq uint64
	if h.GetTimeMs() != 0 {
		older := uint64(sort.Search(len(r.log), func(i int) bool { return uint64(r.log[i].GetTimeMs()) >= h.GetTimeMs() }))
		timeSeq = r.first + older
		low = timeSeq - min(uint64(h.GetEarlier()), older)
		if h.GetReverse() {
			high = timeSeq - 1
		}
	}
	if n := uint64(cmp.Or(h.GetLimit(), protocol.MaxHistory)); h.GetReverse() {
		if h.GetFrom() != 0 {
			high = min(high, h.GetFrom())
		}
		low = r.first
		if high >= n {
			low = max(low, high-n+1)
		}
	} else {
		high = min(high, low+n-1)
	}
	m := &wire.Messages{Room: h.GetRoom(), Epoch: r.epoch, First: r.first, Head: r.head(), TimeSeq: timeSeq}
	if low <= high {
		m.Messages = r.log[low-r.first : high-r.first+1]
		m.More = h.GetReverse() && low > r.first || !h.GetReverse() && high < r.head()
	}
	return &wire.ServerFrame{Body: &wire.ServerFrame_Messages{Messages: m}}
}

func (e *session) membersLocked(m *wire.Members) *wire.ServerFrame {
	switch refusal := e.checkReaderLocked(m.GetRoom()); {
	case refusal != nil:
		return refusal
	case m.GetLimit() > protocol.MaxMembers:
		return tooHigh("limit", protocol.MaxMembers)
	case !e.s.roomLocked(m.GetRoom()).exists:
		return noSuchRoom()
	}
	byUser := map[string]*wire.Member{}
	for other := range e.s.sessions {
		if !other.joined[m.GetRoom()] {
			continue
		}
		if byUser[other.user] == nil {
			byUser[other.user] = &wire.Member{User: other.user, Name: other.name, Profile: e.s.Profiles[other.user]}
		}
		byUser[other.user].Sessions++
	}
	members := slices.SortedFunc(maps.Values(byUser), func(a, b *wire.Member) int { return strings.Compare(a.GetUser(), b.GetUser()) })
	page := &wire.MembersPage{Room: m.GetRoom(), Total: e.s.countLocked(m.GetRoom())}
	page.Members, page.Cursor = pageOf(members, m.GetCursor(), cmp.Or(m.GetLimit(), protocol.MaxMembers))
	return &wire.ServerFrame{Body: &wire.ServerFrame_Members{Members: page}}
}

func (s *Server) countLocked(name string) (n uint64) {
	for e := range s.sessions {
		if e.joined[name] {
			n++
		}
	}
	return n
}
