package api

import (
	"context"
	"fmt"
	"strings"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// moderatePattern gives or lifts a sanction for all rooms of a pattern, through control.
func (s *Server) moderatePattern(ctx context.Context, m *rpc.Moderate) (*rpc.ModerateResponse, error) {
	if err := rpc.FeaturePatternSanctions.Require(s.shards.State().GetLevel()); err != nil {
		return moderateResponse(&rpc.Result{Code: uint32(err.Code)}, err.Message), nil
	}
	if now := s.cfg.Clock.Wall().UnixMilli(); m.DeadlineMs != 0 && now > m.DeadlineMs {
		return moderateResponse(&rpc.Result{Code: uint32(protocol.Expired)}, explainRefusal(&rpc.Result{Code: uint32(protocol.Expired)}, m)), nil
	}

	res, err := s.changeSanction(ctx, m)
	if err != nil {
		return nil, err
	}

	out := &rpc.Result{Code: res.GetCode(), Sanction: res.GetKept(), RetryAfterMs: res.GetRetryAfterMs()}
	if out.Code == 0 {
		out.TimeMs = s.cfg.Clock.Wall().UnixMilli()
	}
	return moderateResponse(out, res.GetMessage()), nil
}

// changeSanction submits a moderation of a pattern to control.
//
// Below its level, an action that keeps a longer sanction must not enter the log. Deleting an account needs that action
// during an upgrade too, so this node translates it. That misses a longer sanction that is given at the same moment.
func (s *Server) changeSanction(ctx context.Context, m *rpc.Moderate) (*rpc.ControlResult, error) {
	var kept *rpc.Sanction
	if rpc.ActionFeature(m.GetAction()).Require(s.shards.State().GetLevel()) != nil {
		s.shards.ViewControl(func(c *control.Control) { m, kept = c.PlainModeration(m) })
	}
	if m == nil {
		return &rpc.ControlResult{Kept: kept}, nil
	}

	res, err := s.change(ctx, &rpc.ControlCommand{Op: &rpc.ControlCommand_Moderate{Moderate: m}})
	if err == nil && res.GetCode() == 0 && kept != nil {
		return &rpc.ControlResult{Kept: kept}, nil
	}
	return res, err
}

// stillSanctioned refuses to lift a sanction in one room if the user has the same one for a pattern of rooms. Otherwise
// the operator would believe that the user may come back. It returns nil if the command may proceed.
func (s *Server) stillSanctioned(m *rpc.Moderate) *rpc.ModerateResponse {
	// "unban" lifts a "ban", and "unmute" lifts a "mute".
	action, lift := strings.CutPrefix(m.GetAction(), "un")
	sanction := s.shards.State().GetSanctions().Covering(m.GetRoom(), m.GetUser(), action)
	if !lift || sanction == nil {
		return nil
	}
	return moderateResponse(&rpc.Result{Code: uint32(protocol.Forbidden)}, fmt.Sprintf(
		"the %s of %s is for all rooms of %s; lift it there: barrage room %s '%[3]s' %[2]s", action, m.GetUser(), sanction.GetRooms(), m.GetAction()))
}

// sanctionsOfPatterns returns the sanctions whose own pattern of rooms, read as a name, matches pattern. So "*" returns
// all of them.
func sanctionsOfPatterns(p *rpc.PatternSanctions, pattern string) *rpc.Moderation {
	out := &rpc.Moderation{}
	for _, sanction := range p.GetSanctions() {
		if protocol.MatchPattern(pattern, sanction.GetRooms()) {
			out.Sanctions = append(out.Sanctions, sanction)
		}
	}
	return out
}
