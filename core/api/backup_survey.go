package api

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxAgeHeader has a node's backup.max_age, in its response to Peer.Status. 0.4.0 does not send it.
const maxAgeHeader = "barrage-backup-max-age"

// A BackupSurvey says which members of the cluster expect backups.
type BackupSurvey struct {
	MaxAges    map[string]time.Duration // backup.max_age, by the name of each node that has responded
	Silent     []string                 // the names of the other members
	Incomplete bool                     // a member's release is too old to tell, or this node does not know the members yet
	Last       time.Time                // of the last full backup
}

// SurveyBackups asks all members.
func (s *Server) SurveyBackups(ctx context.Context) BackupSurvey {
	type response struct {
		name   string
		header metadata.MD
	}
	responses, silent := peers.CallOthers(ctx, s.peers, func(ctx context.Context, peer rpc.PeerClient) (r response, _ error) {
		st, err := peer.Status(ctx, &rpc.StatusRequest{}, grpc.Header(&r.header))
		r.name = rpc.NodeName(st.GetNode().GetId())
		return r, err
	})

	survey := BackupSurvey{
		MaxAges:    map[string]time.Duration{rpc.NodeName(s.cfg.Self.GetId()): s.cfg.BackupMaxAge[backup.All]},
		Incomplete: s.problem() != nil,
	}
	s.shards.ViewControl(func(c *control.Control) { survey.Last = time.UnixMilli(c.Backups().All) })
	for _, id := range silent {
		survey.Silent = append(survey.Silent, rpc.NodeName(id))
	}

	for _, r := range responses {
		values := r.header.Get(maxAgeHeader)
		if len(values) == 0 {
			survey.Incomplete = true
			continue
		}
		survey.MaxAges[r.name], _ = time.ParseDuration(values[0]) // anything else counts as 0
	}
	return survey
}

// sendMaxAge adds maxAgeHeader to the response of a call.
func (s *Server) sendMaxAge(ctx context.Context) {
	_ = grpc.SetHeader(ctx, metadata.Pairs(maxAgeHeader, s.cfg.BackupMaxAge[backup.All].String())) // fails only for a local call
}
