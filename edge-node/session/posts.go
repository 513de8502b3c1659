package session

import (
	"context"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
)

// A Post is a message that is published without a connection, by an application's server.
type Post struct {
	Room            string
	Key, Kind, Text []byte
	Data            []byte
	As, Name        string    // the author and its display name, if it is not the user of the token
	Made            time.Time // when the message was made; zero: now
	Traceparent     []byte
}

// A Posted is the outcome of a Post.
type Posted struct {
	Seq       uint64
	TimeMS    int64
	Epoch     uint64
	Survive   string
	Duplicate bool
	Masked    string          // the stored text, if the filter has changed it
	Err       *protocol.Error // the message is not stored, or the outcome is unknown
}

// A post is a Post that is on its way.
type post struct {
	*Post
	Posted
	message upstream.Message
	policy  *rpc.Policy
	settled bool // the outcome is known
}

// posts are the messages of one request, and their upstream.Owner. Messages to one room stay
// in order: if one is refused temporarily, so are those behind it.
type posts struct {
	// Set by Post, never changed.
	srv    *Server
	claims *auth.Claims
	now    time.Time
	done   chan struct{} // closed when every outcome is known

	checkQueues // has mu, which guards the fields below too
	list        []post
	open        int             // outcomes that are awaited, and 1 while messages are being sent
	stuck       map[string]bool // rooms in which a message was refused temporarily
}

// Post publishes messages, and returns when all outcomes are known. That takes a little
// longer than Config.PublishTimeout at most.
func (s *Server) Post(ctx context.Context, claims *auth.Claims, list []Post) []Posted {
	r := &posts{srv: s, claims: claims, now: time.Now(), done: make(chan struct{}), list: make([]post, len(list)), open: 1}
	for i := range list {
		p := &r.list[i]
		p.Post = &list[i]
		if err := r.admit(p); err != nil {
			r.refuse(p, err)
		}
	}
	r.findEarlier(ctx)
	for i := range r.list {
		if p := &r.list[i]; !p.settled {
			if err := r.send(i, p); err != nil { //nolint:contextcheck // a publish continues after its caller has disconnected
				r.refuse(p, err)
			}
		}
	}
	r.mu.Lock()
	r.answeredLocked()
	r.mu.Unlock()
	select {
	case <-r.done:
	case <-s.ctx.Done():
	}
	return r.outcomes()
}

func (r *posts) outcomes() []Posted {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make([]Posted, len(r.list))
	for i := range r.list {
		if out[i] = r.list[i].Posted; !r.list[i].settled {
			out[i].Err = publishError(protocol.Timeout, nil)
		}
	}
	return out
}

// admit checks who may publish a message, and its form.
func (r *posts) admit(p *post) *protocol.Error {
	if _, err := protocol.CanonicalRoom(p.Room); err != nil {
		return asError(err)
	}
	verb, speaks := token.Publish, r.claims.May(token.Speak, p.Room)
	if speaks {
		verb = token.Speak
	}
	may, err := r.srv.allowedWithoutSession(r.claims, verb, p.Room)
	if err != nil {
		return err
	}
	p.policy = may.policy
	m := &p.message
	*m = upstream.Message{User: r.claims.User, Name: r.claims.Name, Key: p.Key, Kind: p.Kind, Text: p.Text, Data: p.Data, Rank: uint32(may.rank)}
	if p.As != "" {
		if !speaks {
			return protocol.Errorf(protocol.Forbidden, "the token does not allow speak in this room, so it can only publish as its own user")
		}
		if err := protocol.CheckUser(p.As); err != nil {
			return protocol.Errorf(protocol.BadArgument, "as: %s", asError(err).Message)
		}
		m.User, m.Name = p.As, protocol.CleanName(p.Name)
		m.Rank = uint32(roleIn(&auth.Claims{User: p.As}, may.policy, p.Room).rank)
	}
	if err := checkFields(&protocol.Publish{Key: p.Key, Kind: p.Kind, Text: p.Text, Data: p.Data}, may.policy); err != nil {
		return err
	}
	return r.srv.checkSanctions(m.User, p.Room, rpc.Rank(m.Rank))
}

// allowedWithoutSession is Session.allowed for a caller without a connection.
func (s *Server) allowedWithoutSession(claims *auth.Claims, verb, room string) (permission, *protocol.Error) {
	if !protocol.IsFeed(room) {
		return s.allowed(claims, verb, room)
	}
	of, known := protocol.FeedOf(room)
	if !known {
		return permission{}, protocol.Errorf(protocol.Forbidden, "the moderation feed of a room with such a long name is only for connections that have joined the room")
	}
	return s.allowedInModerationFeed(claims, verb, room, of)
}

// send judges a message and sends it to core, or to the external check.
func (r *posts) send(id int, p *post) *protocol.Error {
	if err := r.afford(p); err != nil {
		return err
	}
	v, err := r.srv.judge(p.Room, p.policy, &p.message)
	if err != nil {
		return err
	}
	out := upstream.Publish{Room: p.Room, Deadline: r.now.Add(r.srv.cfg.PublishTimeout), Line: r, Owner: r, ID: uint64(id), Taken: r.now}
	if parent, chosen := r.srv.chooseTrace(r.claims, p.Room, p.Traceparent, r.now); chosen {
		out.Trace = beginTrace(parent, &out, p.policy)
		out.Trace.Set(trace.AttrSize, len(p.Text)+len(p.Data))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stuck[p.Room] {
		return publishError(protocol.OutOfOrder, nil)
	}
	if err := r.srv.forward(r, &out, &p.message, p.policy, &v); err != nil {
		return err
	}
	r.open++
	return nil
}

// afford counts a message. An application's server speaks for many users, so the limits of
// a single user do not apply to it.
func (r *posts) afford(p *post) *protocol.Error {
	if token.ForServers(r.claims.Rooms) {
		return r.srv.affordService(r.claims)
	}
	return r.srv.allowPublish(rateKey(r.claims.User, p.Room), p.Room, rpc.Rank(p.message.Rank), p.policy, r.now)
}

func (s *Server) affordService(claims *auth.Claims) *protocol.Error {
	if ok, wait := s.services.Allow(claims.User, time.Now()); !ok {
		return &protocol.Error{Code: protocol.RateLimited, Message: "too many calls of this service; slow down, or have the operator raise limits.service_rate", RetryAfter: ceilMS(wait)}
	}
	return nil
}

// refuse settles a message that was not sent.
func (r *posts) refuse(p *post, err *protocol.Error) {
	r.srv.met.refused.WithLabelValues(err.Code.Name()).Inc()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.settleLocked(p, &Posted{Err: err})
}

// settleLocked stores an outcome. Caller holds mu.
func (r *posts) settleLocked(p *post, outcome *Posted) {
	p.Posted, p.settled = *outcome, true
	if outcome.Err == nil || !outcome.Err.Code.Temporary() || r.stuck[p.Room] {
		return
	}
	if r.stuck == nil {
		r.stuck = make(map[string]bool)
	}
	r.stuck[p.Room] = true
	refuseQueue(r, p.Room)
}

// answeredLocked counts an outcome, and wakes Post after the last one. Caller holds mu.
func (r *posts) answeredLocked() {
	if r.open--; r.open == 0 {
		close(r.done)
	}
}

// Answered implements upstream.Owner.
func (r *posts) Answered(p *upstream.Publish, res *rpc.Result) {
	defer r.guard()
	code := protocol.Code(res.GetCode())
	r.srv.noteSlowMode(p.Room, res.GetSlowModeMs())
	if code != protocol.OK {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.refusePublishLocked(p, publishError(code, res))
		return
	}
	r.srv.met.published.Inc()
	took := time.Since(p.Taken)
	trace.Observe(r.srv.met.publishing, took.Seconds(), r.srv.endTrace(p, res, code, took))
	outcome := Posted{
		Seq: res.GetSeq(), TimeMS: res.GetTimeMs(), Epoch: res.GetEpoch(), Survive: r.srv.survive(p.Room), Duplicate: res.GetDuplicate(), Masked: p.Masked,
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.settleLocked(&r.list[p.ID], &outcome)
	r.answeredLocked()
}

// refusePublishLocked implements publisher.
func (r *posts) refusePublishLocked(p *upstream.Publish, err *protocol.Error) {
	if err.Code == protocol.Expired {
		// Callers have set no time for the message, so it is not too late for another try. To
		// them "expired" means that the message may have been stored long ago.
		err = &protocol.Error{Code: protocol.Unavailable, Message: "the message could not be stored in time; send it again", RetryAfter: 1000}
	}
	r.srv.met.refused.WithLabelValues(err.Code.Name()).Inc()
	r.srv.endTrace(p, nil, err.Code, time.Since(p.Taken))
	r.settleLocked(&r.list[p.ID], &Posted{Err: err})
	r.answeredLocked()
}

// Flush implements upstream.Owner. Post returns when the last outcome is known, so there is
// nothing left to send.
func (r *posts) Flush() {}

func (r *posts) flushLocked() {}

func (r *posts) maxQueued() int { return maxWaitingPosts }

// guard implements publisher. The message whose outcome was lost counts as timed out.
func (r *posts) guard() {
	if p := recover(); p != nil {
		r.srv.met.panics.Inc()
		r.srv.log.Error("panic in a request", "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.open > 0 {
			r.open = 0
			close(r.done)
		}
	}
}
