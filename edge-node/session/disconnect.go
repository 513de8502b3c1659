package session

import (
	"cmp"
	"context"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
)

// disconnectEvery is the shortest time between two searches for the connections of
// disconnected users. A search looks at every connection of this edge.
const disconnectEvery = 200 * time.Millisecond

// A Disconnect is a request to end all connections of a user.
type Disconnect struct {
	User   string
	Reason string // shown to the user
	Revoke bool   // refuse the tokens that the user has
	// BeforeMS is the time before which the refused tokens were made, in Unix milliseconds
	// by the clock of their issuer; 0: now, less the leeway.
	BeforeMS int64
}

// Disconnect ends the connections of a user to all edges. The edges are notified within about a
// second after it returns.
func (s *Server) Disconnect(ctx context.Context, claims *auth.Claims, d *Disconnect) *protocol.Error {
	if !claims.May(token.Manage, anyRoom) {
		return protocol.Errorf(protocol.Forbidden, "the token does not allow manage in all rooms; a user who is disconnected leaves all of them")
	}
	if err := protocol.CheckUser(d.User); err != nil {
		return protocol.Errorf(protocol.BadArgument, "%s", asError(err).Message)
	}
	if err := protocol.CheckReason(d.Reason); err != nil {
		return asError(err)
	}
	if err := s.affordService(claims); err != nil {
		return err
	}
	res, err := s.core.Disconnect(ctx, &rpc.DisconnectUser{
		User: d.User, Reason: d.Reason, Revoke: d.Revoke, BeforeMs: d.BeforeMS, LeewayMs: uint32(s.cfg.Leeway.Milliseconds()),
	})
	if err != nil {
		return asError(err)
	}
	if code := protocol.Code(res.GetCode()); code != protocol.OK {
		refused := &protocol.Error{Code: code, Message: res.GetMessage()}
		if code.Temporary() {
			refused.RetryAfter = 1000
		}
		return refused
	}
	s.log.Info("user disconnected from all edges", "user", d.User, "revoked", d.Revoke, "by", claims.User)
	return nil
}

// watchDisconnects runs in its own goroutine. It ends the connections of users that core
// has disconnected.
func (s *Server) watchDisconnects() {
	pause := time.NewTicker(disconnectEvery)
	defer pause.Stop()
	for {
		for _, news := range s.core.Disconnects(s.ctx) {
			s.disconnect(news)
		}
		select {
		case <-s.ctx.Done():
			return
		case <-pause.C:
		}
	}
}

// disconnect ends the connections of users. If this edge receives a disconnect late, the user
// may have connected again since then, so only revoked tokens matter.
func (s *Server) disconnect(news *rpc.Disconnects) {
	fresh := s.revoked.learn(news, time.Now())
	if len(fresh) == 0 {
		return
	}
	for _, c := range s.wheel.all() {
		who := c.who()
		if who == nil || fresh[who.User] == nil {
			continue
		}
		d := fresh[who.User]
		late := news.GetTimeMs()-d.GetMadeMs() > rpc.DisconnectFor.Milliseconds()
		if late && !s.revoked.refuses(who) {
			continue
		}
		reason := cmp.Or(d.GetReason(), "the application has ended this connection; connect with a new token")
		c.end(protocol.Errorf(protocol.CloseTokenExpired, "%s", reason))
	}
}

// endIfRevoked ends the connection if its token was revoked while it was being verified.
func (s *Session) endIfRevoked(claims *auth.Claims) {
	if err := s.srv.CheckRevoked(claims); err != nil {
		s.end(err)
	}
}
