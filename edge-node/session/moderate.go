package session

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

// moderate sends a moderator's command to core. The client gets its reply when core has
// answered.
func (s *Session) moderate(id uint64, m *wire.Moderate) {
	may, err := s.authorise(token.Moderate, m.GetRoom())
	if err == nil {
		err = s.srv.checkModerate(m)
	}
	if err == nil && !s.afford(moderateCost) {
		err = &protocol.Error{Code: protocol.RateLimited, Message: "too many moderation commands; slow down", RetryAfter: 200}
	}
	if err != nil {
		s.refuse(id, err)
		return
	}
	if m.GetAction() == protocol.Approve {
		s.approve(id, m)
		return
	}
	command := s.srv.moderateCommand(s.who(), may.rank, m)
	if err := s.countCommand(); err != nil {
		s.refuse(id, err)
		return
	}
	if err := s.srv.core.Moderate(command, func(r *rpc.Result) { s.moderated(id, command, r) }); err != nil {
		s.countAnswer()
		s.refuse(id, err)
	}
}

// moderateCommand converts a moderator's command for core.
func (s *Server) moderateCommand(claims *auth.Claims, rank rpc.Rank, m *wire.Moderate) *rpc.Moderate {
	return &rpc.Moderate{
		Room: m.GetRoom(), Actor: claims.User, Name: claims.Name, Rank: uint32(rank), Action: m.GetAction(), User: m.GetUser(),
		Seq: m.GetSeq(), DurationMs: m.GetDurationMs(), Reason: m.GetReason(), DeadlineMs: time.Now().Add(s.cfg.PublishTimeout).UnixMilli(),
		Purge: m.GetPurge(),
	}
}

func (s *Server) checkModerate(m *wire.Moderate) *protocol.Error {
	if err := protocol.CheckModeration(m.GetAction(), m.GetUser(), m.GetPurge(), m.GetSeq(), m.GetDurationMs(), m.GetReason()); err != nil {
		return asError(err)
	}
	if (m.GetPurge() || m.GetAction() == protocol.Purge) && s.core.State().GetLevel() < rpc.LevelPurge {
		return protocol.Errorf(protocol.Unsupported, "not all servers can remove everything that a user wrote, because they are being upgraded; retract single messages until then")
	}
	if action, lift := strings.CutPrefix(m.GetAction(), "un"); lift {
		if x := s.core.State().GetSanctions().Covering(m.GetRoom(), m.GetUser(), action); x != nil {
			return protocol.Errorf(protocol.Forbidden, "an operator has given this %s, for all rooms of %s; ask the operator to lift it", action, x.GetRooms())
		}
	}
	return nil
}

// countCommand counts a command that core has to answer; countAnswer counts the answer.
func (s *Session) countCommand() *protocol.Error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open >= int32(s.srv.cfg.Outstanding) {
		return &protocol.Error{Code: protocol.Overloaded, Message: "too many commands are unanswered; wait for their answers", RetryAfter: 100}
	}
	s.open++
	return nil
}

func (s *Session) countAnswer() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open--
}

// moderated replies to a moderator with core's answer.
func (s *Session) moderated(id uint64, m *rpc.Moderate, r *rpc.Result) {
	defer s.guard()
	s.countAnswer()
	if code := protocol.Code(r.GetCode()); code != protocol.OK {
		s.refuse(id, moderateError(code, r))
		return
	}
	s.srv.met.moderated.WithLabelValues(m.GetAction()).Inc()
	reply := moderatedReply(m.GetRoom(), m.GetAction(), m.GetDurationMs(), r)
	s.reply(&wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Moderated{Moderated: reply}})
}

func moderatedReply(room, action string, durationMS uint64, r *rpc.Result) *wire.Moderated {
	reply := &wire.Moderated{Room: room, Action: action, Seq: r.GetSeq()}
	if durationMS != 0 && action != protocol.Slow {
		reply.UntilMs = r.GetTimeMs() + int64(durationMS)
	}
	return reply
}

// approve publishes a held message under its author's name. It uses the message's
// original key, so a second approval does not publish it twice while core remembers the
// key.
func (s *Session) approve(id uint64, m *wire.Moderate) {
	s.goRead(id, func(ctx context.Context) {
		held, about, err := s.readHeld(ctx, m.GetRoom(), m.GetSeq())
		if err == nil {
			err = s.countCommand()
		}
		if err != nil {
			s.refuse(id, err)
			return
		}
		out := upstream.Publish{
			Room: m.GetRoom(), Deadline: time.Now().Add(s.srv.cfg.PublishTimeout), Owner: &approval{s}, ID: id,
		}
		if err := s.srv.core.Publish(out, &upstream.Message{
			User: held.GetSender(), Name: held.GetName(), Key: []byte(about.Key), Kind: []byte(about.Kind), Text: []byte(held.GetText()), Data: about.Data,
		}); err != nil {
			s.countAnswer()
			s.refuse(id, err)
		}
	})
}

// readHeld reads a message that waits for approval from a room's moderation feed.
func (s *Session) readHeld(ctx context.Context, room string, seq uint64) (*wire.Message, *moderationItem, *protocol.Error) {
	moderationFeed := protocol.FeedRoom(room)
	page, err := s.srv.core.ReadHistory(ctx, &rpc.HistoryRequest{Room: moderationFeed, From: seq, Limit: 1, MaxBytes: pageBytes})
	if err != nil {
		return nil, nil, asError(err)
	}
	if code := protocol.Code(page.GetCode()); code != protocol.OK {
		return nil, nil, pageError(code, page)
	}
	_, b, _, ok := protocol.NextRecord(page.GetRecords())
	held, about := &wire.Message{}, &moderationItem{}
	if !ok || proto.Unmarshal(b, held) != nil || held.GetSeq() != seq {
		return nil, nil, damagedPage()
	}
	if held.GetKind() != protocol.KindHeld {
		return nil, nil, protocol.Errorf(protocol.BadArgument, "message %d of %s was not held", seq, moderationFeed)
	}
	if err := json.Unmarshal(held.GetData(), about); err != nil || protocol.CheckKey(about.Key) != nil || protocol.CheckKind(about.Kind) != nil {
		return nil, nil, protocol.Errorf(protocol.BadArgument, "the data that %s has about message %d cannot be read", moderationFeed, seq)
	}
	switch {
	case about.Room != room:
		return nil, nil, protocol.Errorf(protocol.BadArgument, "message %d of %s was sent to another room", seq, moderationFeed)
	case about.Cut:
		return nil, nil, protocol.Errorf(protocol.BadArgument, "message %d of %s was too large to be stored completely; ask its sender to send it again", seq, moderationFeed)
	}
	return held, about, nil
}

// An approval is the upstream.Owner of an approved message: its outcome goes to the
// moderator.
type approval struct{ *Session }

// Answered implements upstream.Owner.
func (a *approval) Answered(p *upstream.Publish, r *rpc.Result) {
	s := a.Session
	defer s.guard()
	s.countAnswer()
	if code := protocol.Code(r.GetCode()); code != protocol.OK {
		err := publishError(code, r)
		switch code {
		case protocol.Muted, protocol.Banned:
			err.Message = fmt.Sprintf("the message's author is %s in this room; lift that first", code)
		case protocol.Timeout, protocol.Unavailable:
			err = moderateError(code, r)
		default: // the error that the author would get
		}
		s.refuse(p.ID, err)
		return
	}
	s.srv.met.moderated.WithLabelValues(protocol.Approve).Inc()
	s.reply(&wire.ServerFrame{Id: p.ID, Body: &wire.ServerFrame_Moderated{
		Moderated: &wire.Moderated{Room: p.Room, Action: protocol.Approve, Seq: r.GetSeq()},
	}})
}
