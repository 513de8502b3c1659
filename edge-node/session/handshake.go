package session

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"time"

	"github.com/barrage-im/barrage/edge-node/activity"
	"github.com/barrage-im/barrage/edge-node/admission"
	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/rebalance"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// version is the newest protocol version that this server supports.
const version = 1

// connect handles the first command of a connection.
func (s *Session) connect(id uint64, c *wire.Connect) {
	if !s.is(handshaking) {
		s.refuse(id, protocol.Errorf(protocol.AlreadyConnected, "this connection has sent connect already; use refresh for a new token"))
		return
	}

	// From here on, each refusal is counted where it is known whom it hits.
	s.entryCounted = true
	address := s.conn.Info().Remote
	if c.GetVersion() > version {
		s.turnAway(activity.PersonAt(address), protocol.Errorf(protocol.CloseVersion, "protocol version %d is not supported; use version %d", c.GetVersion(), version))
		return
	}

	lastResume := parseResume(c.GetResume())
	claims, err := s.verify(c.GetToken(), lastResume.user)
	if err != nil {
		const fromBackEnds = false
		s.srv.Meter.TokenRefused(address, fromBackEnds, err)
		s.end(closeErrorOf(err))
		return
	}

	user := activity.PersonOf(claims)
	if revoked := s.srv.Revoked.Check(claims); revoked != nil {
		s.srv.Meter.TokenRevoked(user)
		s.end(revoked)
		return
	}

	// Refuse before anything affects the client's other connection, or calls the application's back end.
	answer := s.chooseReception(c, lastResume)
	if answer == refuseDisconnected {
		s.end(errDisconnectedFromCore())
		return
	}
	disconnected := answer != serveNormally

	if err := s.srv.Admission.Connect(s.srv.ctx, admission.Query{User: claims.User, Name: claims.Name, Tags: claims.Tags}); err != nil {
		s.srv.Meter.AdmissionRefused(user, err)
		s.end(err)
		return
	}

	// At the user's limit, this connection may replace one that has missed a heartbeat.
	silentSince := time.Now().Add(-s.srv.cfg.Heartbeat - responseTime)
	evicted, ok := s.srv.users.enter(claims.User, s, silentSince)
	if !ok {
		s.turnAway(user, protocol.Errorf(protocol.CloseUserConnections, "this user has too many connections on this edge; close one first"))
		return
	}
	if evicted != nil {
		evicted.end(protocol.Errorf(protocol.CloseHeartbeat, "this connection did not respond, and its user has opened a new one at the connection limit"))
	}

	var random [9]byte
	_, _ = rand.Read(random[:]) // never fails
	sessionID := hex.EncodeToString(random[:])

	s.mu.Lock()
	if s.phase != handshaking { // closed in the meantime, by a drain for example
		s.mu.Unlock()
		s.srv.users.leave(claims.User, s)
		return
	}
	s.phase = connected
	s.claims = claims
	s.id = sessionID
	s.srv.Meter.Connected(user, address)
	s.mu.Unlock()

	s.srv.met.connects.Inc()
	if s.srv.Proxies != nil {
		s.srv.Proxies.NoteUser(claims.User, s.conn.Info().Remote)
	}
	if !claims.Expires.IsZero() {
		s.srv.wheel.add(s, claims.Expires.Add(s.srv.cfg.ExpiryGrace))
	}

	// The resume token carries the session's id, the client's recent moves and a guest's user id to its next connection.
	mark, nextResume := s.srv.onConnect(lastResume)
	nextResume.session = sessionID
	if _, ok := s.srv.Verifier.(GuestVerifier); ok {
		nextResume.user = claims.User
	}

	beat := s.beginHeartbeat(c, claims.User, lastResume.session)

	// An edge that is disconnected from core or busy asks the client to move, but only after the reply.
	if answer == serveAndSendOn {
		defer s.requestReconnect("unavailable", 0, sendOnWait)
	}
	redirectTo := s.spareEdge(mark)
	if redirectTo != nil && !disconnected {
		mark = rebalance.RedirectedAt(s.srv.seconds())
		nextResume.moves = mark.Moves
		nextResume.moved = s.srv.Core.ControlTime() / 1000 // in seconds
		defer s.redirect(redirectTo)
	}

	cfg := &s.srv.cfg
	features := s.srv.features.Load()
	s.reply(&wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Connected{Connected: &wire.Connected{
		Session: sessionID, User: claims.User, Name: claims.Name, Region: s.srv.Region, Edge: s.srv.Edge,
		Limits: &wire.Limits{
			FrameBytes: protocol.MaxClientFrame, MessageBytes: protocol.MaxMessage, Rooms: uint32(cfg.Rooms),
			Outstanding: uint32(cfg.Outstanding), History: protocol.MaxHistory, KeyWindowMs: uint32(protocol.KeyWindow.Milliseconds()),
			FrameRate: uint32(cfg.FrameRate), FrameBurst: uint32(cfg.FrameBurst),
		},
		Heartbeat: beat,
		CutOff:    disconnected,
		Features:  *features,
		ExpiresMs: expiresMS(claims), Endpoints: s.srv.Router.FailoverEndpoints(s.udp), Resume: nextResume.String(), TimeMs: time.Now().UnixMilli(),
	}}})

	s.mu.Lock()
	s.greeted = true
	s.mark = mark
	s.mu.Unlock()

	if s.srv.features.Load() != features { // they have changed during the handshake
		s.pushFeatures()
	}

	// Check again: a revocation that arrived during the handshake could not find this session, which had no claims yet.
	s.endIfRevoked(claims)
}

// turnAway ends a connection whose connect is refused.
func (s *Session) turnAway(person activity.Person, refusal *protocol.Error) {
	s.srv.Meter.ConnectRefused(person, refusal)
	s.end(refusal)
}

// verify verifies a token. previousUser is the user that the
// client claims to have been; it only matters for guests.
func (s *Session) verify(token, previousUser string) (*auth.Claims, error) {
	ctx, cancel := context.WithTimeout(s.srv.ctx, s.srv.cfg.AuthTimeout)
	defer cancel()

	if verifier, ok := s.srv.Verifier.(GuestVerifier); ok {
		return verifier.VerifyOrAdmitGuest(ctx, token, previousUser)
	}
	return s.srv.Verifier.Verify(ctx, token)
}

// closeErrorOf returns a verifier's error with a close code.
func closeErrorOf(err error) *protocol.Error {
	if refusal, hasCode := errors.AsType[*protocol.Error](err); hasCode {
		return refusal
	}
	return protocol.Errorf(protocol.CloseUnauthenticated, "the token could not be verified")
}

// refresh replaces the token of a connection; the user must stay the same.
func (s *Session) refresh(id uint64, c *wire.Refresh) {
	claims, err := s.verify(c.GetToken(), s.Claims().User)
	if err != nil {
		s.refuse(id, auth.Reply(closeErrorOf(err)))
		return
	}
	if revoked := s.srv.Revoked.Check(claims); revoked != nil {
		s.refuse(id, auth.Reply(revoked))
		return
	}

	s.mu.Lock()
	sameUser := s.claims.User == claims.User && s.claims.Prefix == claims.Prefix
	if sameUser {
		s.claims = claims
	}
	s.mu.Unlock()
	if !sameUser {
		// The SDKs of release 0.5.0 recognise this refusal by the first words of the message, so those must stay.
		refusal := protocol.Errorf(protocol.TokenInvalid, "the new token is for another user, or its issuer has another prefix; connect again instead")
		refusal.OtherUser = true
		s.refuse(id, refusal)
		return
	}

	if !claims.Expires.IsZero() {
		s.srv.wheel.add(s, claims.Expires.Add(s.srv.cfg.ExpiryGrace))
	}
	s.refreshAllRights()
	s.reply(&wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Refreshed{Refreshed: &wire.Refreshed{ExpiresMs: expiresMS(claims)}}})
	s.endIfRevoked(claims)
}

func expiresMS(c *auth.Claims) int64 {
	if c.Expires.IsZero() {
		return 0
	}
	return c.Expires.UnixMilli()
}
