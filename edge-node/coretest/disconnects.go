package coretest

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// Disconnect implements rpc.CoreServer. Entries never expire.
func (c *Core) Disconnect(_ context.Context, req *rpc.DisconnectUser) (*rpc.ControlResult, error) {
	now := time.Now()
	d := &rpc.Disconnect{User: req.GetUser(), Reason: req.GetReason(), MadeMs: now.UnixMilli(), UntilMs: now.Add(rpc.RevokeFor).UnixMilli()}
	if req.GetRevoke() {
		d.BeforeMs = now.UnixMilli() - int64(req.GetLeewayMs())
		if req.GetBeforeMs() != 0 {
			d.BeforeMs = req.GetBeforeMs()
		}
	}
	c.PushDisconnect(d)
	return &rpc.ControlResult{}, nil
}

// PushDisconnect sends a disconnect to the attached edges, and to those that attach later.
func (c *Core) PushDisconnect(d *rpc.Disconnect) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d.Version = uint64(len(c.disconnects) + 1)
	c.disconnects = append(c.disconnects, d)
	for _, a := range c.attachments {
		a.send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_Disconnects{Disconnects: &rpc.Disconnects{TimeMs: time.Now().UnixMilli(), Disconnects: []*rpc.Disconnect{d}}}})
	}
}
