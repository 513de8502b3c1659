package api

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// NewMachine makes the empty state machine of a shard, for replica.Config.
func NewMachine(shard uint32) machine.Machine {
	if shard == ControlShard {
		return control.New()
	}
	return room.New(shard)
}

// NewCodec returns the functions that encode a shard's log entries, for replica.Config.
func NewCodec(shard uint32) replica.Codec {
	if shard == ControlShard {
		return replica.Codec{
			Frame: room.AppendEntry, Day: appendDay, Time: entryTime, // all shards frame their entries in the same way
			Tick: func() []byte {
				return controlSection(&rpc.ControlCommand{Actor: "control", Op: &rpc.ControlCommand_Tick{Tick: &rpc.ControlTick{}}})
			},
			Leap: keepEdges,
		}
	}
	term := func(node string) []byte {
		return leaderSection(&rpc.Command{Op: &rpc.Command_Term{Term: &rpc.Term{Node: node}}})
	}
	return replica.Codec{
		Frame: room.AppendEntry, Day: appendDay, Time: entryTime, Term: term,
		Tick: func() []byte { return leaderSection(&rpc.Command{Op: &rpc.Command_Tick{Tick: &rpc.Tick{}}}) },
		Leap: func(machine.Machine) []byte { return term("") }, // renews every lease
	}
}

// keepEdges renews the lease of every edge. Otherwise the leases would expire when the shard's time leaps.
func keepEdges(m machine.Machine) (sections []byte) {
	for _, e := range m.(*control.Control).State().GetEdges() {
		sections = append(sections, controlSection(&rpc.ControlCommand{Actor: "control", Op: &rpc.ControlCommand_PutEdge{PutEdge: &rpc.PutEdge{Edge: e}}})...)
	}
	return sections
}

// leaderSection makes a section with one command of the shard's own leader.
func leaderSection(cmd *rpc.Command) []byte {
	return room.AppendSection(nil, 0, 0, 1, rpc.PackCommands(encode(cmd)))
}

// controlSection encodes one command of the control shard with its field tag in rpc.ControlEntry.
func controlSection(cmd *rpc.ControlCommand) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, 2, protowire.BytesType), encode(cmd))
}

// appendDay appends the leader's time of day to an entry of any shard: field 3 of rpc.Entry and of rpc.ControlEntry.
func appendDay(dst []byte, dayMS int64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(dst, 3, protowire.VarintType), uint64(dayMS))
}

// entryTime reads the time of an entry of any shard: field 1 of rpc.Entry and of
// rpc.ControlEntry, which their leaders write first.
func entryTime(payload []byte) int64 {
	content, err := machine.OpenEntry(payload)
	if err != nil {
		return 0
	}
	num, kind, n := protowire.ConsumeTag(content)
	if n < 0 || num != 1 || kind != protowire.VarintType {
		return 0
	}
	ms, n := protowire.ConsumeVarint(content[n:])
	if n < 0 {
		return 0
	}
	return int64(ms)
}

// encode encodes a message that this package has built, so an error is a bug.
func encode(m proto.Message) []byte {
	b, err := proto.Marshal(m)
	if err != nil {
		panic("api: cannot encode a message that this node built: " + err.Error())
	}
	return b
}

// State returns the newest control state that this node has applied. It is shared and never changed. The channel is
// closed when there is a newer state.
func (s *Server) State() (*rpc.ControlState, <-chan struct{}) { return s.state.get() }

// viewControl calls f with the control state machine.
func (s *Server) viewControl(f func(*control.Control)) {
	s.node.Shard(ControlShard).View(func(m machine.Machine, _ machine.Reader) { f(m.(*control.Control)) })
}

func (s *Server) readControl() {
	var next *rpc.ControlState
	var disconnects uint64
	s.viewControl(func(c *control.Control) { next, disconnects = c.State(), c.LastDisconnect() })
	s.disconnects.reach(disconnects)
	if !s.state.put(next) {
		return
	}
	addresses := map[string]bool{}
	for _, n := range next.GetNodes() {
		if !n.GetRemoved() {
			addresses[n.GetAddress()] = true
		}
	}
	s.peers.keep(addresses)
}

// followControl publishes the control state whenever it has changed.
func (s *Server) followControl() {
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-s.controlMoved:
			s.readControl()
		}
	}
}

// Propose sends a command to the leader of control, on whichever node it is, and waits until the command is
// committed. While there is no leader it retries until ctx ends. After an error that is not a *protocol.Error, the
// outcome is unknown.
func (s *Server) Propose(ctx context.Context, cmd *rpc.ControlCommand) (*rpc.ControlResult, error) {
	shard := s.node.Shard(ControlShard)
	for {
		moved := shard.LeaderChanges()
		res, err := s.proposeOnce(ctx, shard, cmd)
		code := protocol.Code(res.GetCode())
		switch {
		case err == nil && code == protocol.OK:
			return res, nil
		case err == nil && code != protocol.NotLeader && code != protocol.NoLeader:
			return res, &protocol.Error{Code: code, Message: res.GetMessage()}
		}
		select {
		case <-moved:
		case <-time.After(retryPause):
		case <-ctx.Done():
			if err == nil {
				err = errors.New("control has no leader")
			}
			return nil, fmt.Errorf("propose to control: %w", err)
		}
		if err != nil && status.Code(err) != codes.Unavailable {
			return nil, fmt.Errorf("propose to control: %w", err)
		}
	}
}

// outcomeKnown reports whether the error of Propose is nil or a refusal.
func outcomeKnown(err error) bool {
	_, refused := errors.AsType[*protocol.Error](err)
	return err == nil || refused
}

func (s *Server) proposeOnce(ctx context.Context, shard *replica.Shard, cmd *rpc.ControlCommand) (*rpc.ControlResult, error) {
	id, address, ok := shard.Leader()
	switch {
	case shard.IsLeader():
		return s.proposeHere(ctx, shard, cmd)
	case !ok || id == s.cfg.Self.GetId():
		return &rpc.ControlResult{Code: uint32(protocol.NoLeader)}, nil
	}
	conn, err := s.peers.conn(address)
	if err != nil {
		return nil, err
	}
	return rpc.NewPeerClient(conn).Propose(ctx, cmd)
}

// proposeHere submits a command on this node.
func (s *Server) proposeHere(ctx context.Context, shard *replica.Shard, cmd *rpc.ControlCommand) (*rpc.ControlResult, error) {
	type outcome struct {
		res *rpc.ControlResult
		err error
	}
	done := make(chan outcome, 1)
	answered := func() {}
	if cmd.GetPutNode() != nil {
		if !s.levels.registering.TryRLock() {
			return &rpc.ControlResult{Code: uint32(protocol.NoLeader), Message: "the level of the cluster is being raised; try again"}, nil
		}
		answered = s.levels.registering.RUnlock
	}
	shard.Submit(controlSection(cmd), func(i int, effects any, err error) {
		answered()
		switch {
		case errors.Is(err, replica.ErrNotLeader):
			done <- outcome{res: &rpc.ControlResult{Code: uint32(protocol.NotLeader)}}
		case errors.Is(err, replica.ErrDiskFull):
			done <- outcome{res: &rpc.ControlResult{Code: uint32(protocol.DiskFull), Message: "the leader's disk is nearly full"}}
		case err != nil:
			done <- outcome{err: err}
		default:
			done <- outcome{res: effects.(*control.Effects).Results[i]}
		}
	})
	select {
	case o := <-done:
		return o.res, o.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Propose handles the command only if this node leads control. It does not forward it.
func (p peerService) Propose(ctx context.Context, cmd *rpc.ControlCommand) (*rpc.ControlResult, error) {
	shard := p.s.node.Shard(ControlShard)
	if !shard.IsLeader() {
		return &rpc.ControlResult{Code: uint32(protocol.NotLeader)}, nil
	}
	if cmd.GetRaiseLevel() != nil || !control.Known(cmd) {
		return refusal(protocol.BadCommand, "control's leader accepts no command that it does not know, and raises the level itself"), nil
	}
	res, err := p.s.proposeHere(ctx, shard, cmd)
	if err != nil {
		return nil, status.Error(codes.Aborted, err.Error())
	}
	return res, nil
}
