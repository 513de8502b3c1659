package coretest

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Beat sets the interval of heartbeats for edges that attach later. An edge leaves a core
// that misses three, so the default is long enough for a machine that stalls.
func (c *Core) Beat(every time.Duration) { c.change(func() { c.beat = every }) }

// SendShare sends a share to all edges.
func (c *Core) SendShare(share *rpc.Share) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range c.attach {
		a.send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_Share{Share: share}})
	}
}

type attachment struct {
	edge   uint64
	out    chan *rpc.AttachResponse
	fenced context.CancelFunc // ends this attachment when the same edge attaches again
}

func (a *attachment) send(m *rpc.AttachResponse) {
	select {
	case a.out <- m:
	default:
		panic("coretest: an edge does not read core's answers")
	}
}

func (a *attachment) reset(shard uint32, generation uint64, code protocol.Code, waitMS uint64) {
	reset := &rpc.LaneReset{Shard: shard, Generation: generation, Code: uint32(code), RetryAfterMs: waitMS}
	a.send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_Reset_{Reset_: reset}})
}

// Attach implements rpc.CoreServer.
func (c *Core) Attach(stream grpc.BidiStreamingServer[rpc.AttachRequest, rpc.AttachResponse]) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	a := &attachment{edge: first.GetHello().GetIncarnation(), out: make(chan *rpc.AttachResponse, 1<<16), fenced: cancel}
	c.mu.Lock()
	if first.MostProblems != nil && len(c.health.GetProblems()) > int(first.GetMostProblems()) {
		stream.SetTrailer(metadata.Pairs(rpc.UnhealthyKey, c.node))
		c.mu.Unlock()
		return status.Error(codes.Unavailable, "this node has too many problems")
	}
	for _, older := range c.attach {
		if older.edge == a.edge {
			older.fenced()
		}
	}
	beat := c.beat
	c.edges[a.edge] = first.GetHello()
	c.attach = append(c.attach, a)
	a.send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_Welcome{Welcome: &rpc.Welcome{Node: c.node, Health: c.health, Region: "eu", State: c.state, Survive: "zone", BeatMs: uint32(beat.Milliseconds())}}})
	a.send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_Disconnects{Disconnects: &rpc.Disconnects{TimeMs: time.Now().UnixMilli(), Disconnects: c.disconnects}}})
	c.mu.Unlock()
	c.PutEdge(first.GetHello())
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.attach = slices.DeleteFunc(c.attach, func(other *attachment) bool { return other == a })
	}()
	ended := make(chan error, 1)
	go func() { ended <- c.read(a, stream.Recv) }()
	beats := time.NewTicker(beat)
	defer beats.Stop()
	for {
		m := &rpc.AttachResponse{}
		select {
		case m = <-a.out:
		case <-beats.C:
		case err := <-ended:
			return err
		case <-ctx.Done():
			return nil // the edge has attached again
		}
		c.mu.Lock()
		gone := c.gone
		c.mu.Unlock()
		if gone {
			continue
		}
		if err := stream.Send(m); err != nil {
			return err
		}
	}
}

func (c *Core) read(a *attachment, recv func() (*rpc.AttachRequest, error)) error {
	for {
		m, err := recv()
		if err == io.EOF { //nolint:errorlint // Recv returns it bare
			c.mu.Lock()
			delete(c.edges, a.edge) // the edge has stopped
			c.mu.Unlock()
			return nil
		}
		if err != nil {
			return err
		}
		if hello := m.GetHello(); hello != nil {
			c.mu.Lock()
			c.edges[a.edge] = hello
			c.mu.Unlock()
			c.PutEdge(hello)
			continue
		}
		if m.GetHandOver() != nil {
			return nil
		}
		c.change(func() { c.apply(a, m.GetProposal()) })
	}
}

// apply applies a proposal, as a shard does. Caller holds mu.
func (c *Core) apply(a *attachment, p *rpc.Proposal) {
	key := laneKey{a.edge, p.GetShard()}
	if c.deaf {
		c.reset[key] = p.GetGeneration()
		return
	}
	if c.headless || c.reset[key] == p.GetGeneration() { // after a reset the rest of the generation is ignored
		c.reset[key] = p.GetGeneration()
		a.reset(p.GetShard(), p.GetGeneration(), protocol.NoLeader, 20)
		return
	}
	l := c.lanes[key]
	var commands []*rpc.Command
	for rest := p.GetCommands(); len(rest) > 0; {
		b, after, ok := rpc.NextCommand(rest)
		command := &rpc.Command{}
		if !ok || proto.Unmarshal(b, command) != nil {
			c.faults = append(c.faults, "a command cannot be decoded")
			return
		}
		commands, rest = append(commands, command), after
	}
	switch {
	case c.fenced(l, p, commands[0]):
		c.reset[key] = p.GetGeneration()
		a.reset(p.GetShard(), p.GetGeneration(), protocol.Fenced, 20)
		return
	case l == nil:
		l = &lane{held: map[string]bool{}}
		c.lanes[key] = l
		fallthrough
	case p.GetGeneration() > l.generation:
		l.generation, l.next, l.cut = p.GetGeneration(), 1, false
		if commands[0].GetLease() == nil {
			c.faults = append(c.faults, fmt.Sprintf("generation %d does not start with a lease", l.generation))
		}
		clear(l.held)
	case p.GetGeneration() < l.generation:
		return // an old generation is ignored
	}
	if p.GetFirst() != l.next {
		c.faults = append(c.faults, fmt.Sprintf("got ordinal %d, expected %d", p.GetFirst(), l.next))
		return
	}
	l.next += uint64(len(commands))
	results := make([]*rpc.Result, len(commands))
	for i, command := range commands {
		c.checkRoute(p.GetShard(), command)
		results[i] = c.command(l, command)
	}
	if !c.silent {
		a.send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_Results{Results: &rpc.ProposalResults{
			Shard: p.GetShard(), Generation: p.GetGeneration(), First: p.GetFirst(), Results: results,
		}}})
	}
}

func (c *Core) command(l *lane, command *rpc.Command) *rpc.Result {
	res := &rpc.Result{}
	switch op := command.GetOp().(type) {
	case *rpc.Command_Lease:
		if !l.leased {
			l.leased, res.Seq = true, 1
		}
	case *rpc.Command_React:
		c.react(l, op.React)
	case *rpc.Command_Release:
		for _, name := range op.Release.GetRooms() {
			delete(l.held, name)
		}
	case *rpc.Command_Presence:
		for _, p := range op.Presence.GetRooms() {
			c.presence(p)
		}
	case *rpc.Command_Publish:
		c.publish(l, op.Publish, res)
	case *rpc.Command_Moderate:
		c.moderate(op.Moderate, res)
	}
	return res
}

func (c *Core) presence(p *rpc.RoomPresence) {
	r := c.room(p.GetRoom())
	r.statements++
	r.sessions = p.GetSessions()
	if p.GetReplace() {
		clear(r.users)
	}
	for _, u := range p.GetUsers() {
		if u.GetSessions() == 0 {
			delete(r.users, u.GetUser())
		} else {
			r.users[u.GetUser()] = u
		}
	}
}

// Publishes returns how many publishes have reached the log, including look-ups and refused ones.
func (c *Core) Publishes() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.publishes
}

func (c *Core) publish(l *lane, p *rpc.Publish, res *rpc.Result) {
	c.publishes++
	key := p.GetUser() + "\x00" + p.GetKey()
	if r := c.rooms[p.GetRoom()]; p.GetVerdict() == rpc.VerdictRefused && (r == nil || r.keys[key] == nil) {
		res.Code = uint32(protocol.NotFound)
		return
	}
	r := c.room(p.GetRoom())
	res.Epoch, res.SlowModeMs = r.epoch, c.moderations[p.GetRoom()].GetSlowModeMs()
	if was := r.keys[key]; was != nil {
		res.Seq, res.TimeMs, res.Duplicate = was.GetSeq(), was.GetTimeMs(), r.bodies[was.GetSeq()] == bodyHash(p)
		if !res.Duplicate {
			res.Code = uint32(protocol.KeyConflict)
		}
		return
	}
	hold := rpc.HoldKey(p.GetRoom(), rpc.Priority(p.GetOvertakes()))
	for priority := rpc.Priority(p.GetOvertakes()); priority <= rpc.PriorityReserved; priority++ {
		if l.held[rpc.HoldKey(p.GetRoom(), priority)] {
			res.Code = uint32(protocol.OutOfOrder)
			return
		}
	}
	if code := c.barred(p.GetRoom(), p.GetUser(), p.GetRank(), protocol.Mute, protocol.Ban); code != protocol.OK {
		res.Code = uint32(code)
		return
	}
	if c.refuse != nil {
		if code := c.refuse(p); code != protocol.OK {
			res.Code = uint32(code)
			if code.Temporary() {
				res.RetryAfterMs = 20
				l.held[hold] = true
			}
			return
		}
	}
	res.Seq = r.put(protocol.RecordMark{Shadow: p.GetVerdict() == shadowVerdict}, p.GetBody())
	res.TimeMs = 1
	r.keys[key] = res
	r.bodies[res.GetSeq()] = bodyHash(p)
}

func bodyHash(p *rpc.Publish) uint64 {
	if p.GetOrigin() != 0 {
		return p.GetOrigin()
	}
	return protocol.BodyHash(p.GetBody())
}
