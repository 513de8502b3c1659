package coretest

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// retryAfterMS is the backoff that comes with resets and with injected temporary errors.
const retryAfterMS = 20

// propose passes a proposal to its shard and responds, unless an injected fault prevents it. Caller holds mu.
func (c *Core) propose(a *attachment, p *rpc.Proposal) {
	key := laneKey{a.edge, p.GetShard()}
	s := c.shards[p.GetShard()]
	a.generations[s.id] = p.GetGeneration()

	if c.deaf {
		c.reset[key] = p.GetGeneration()
		return
	}
	if c.headless || c.reset[key] == p.GetGeneration() { // after a reset the rest of the generation is ignored
		c.reset[key] = p.GetGeneration()
		a.reset(s.id, p.GetGeneration(), protocol.NoLeader)
		return
	}

	commands, ok := decode(p.GetCommands())
	if !ok {
		c.faults = append(c.faults, "a command cannot be decoded")
		return
	}
	injected := make([]injection, len(commands))
	for i, command := range commands {
		// Edges send leases and presence by themselves. Those must not raise the shard's level, which a test may yet set lower.
		if command.GetLease() == nil && command.GetPresence() == nil {
			c.raiseLevel(s)
		}
		injected[i] = c.inject(command)
	}

	edgeBatch := c.apply(s, a.edge, p.GetGeneration(), p.GetFirst(), encode(commands...))
	if edgeBatch.Reset != protocol.OK {
		c.checkReset(key, p, edgeBatch.Reset)
		c.reset[key] = p.GetGeneration()
		a.reset(s.id, p.GetGeneration(), edgeBatch.Reset)
		return
	}

	c.generations[key] = p.GetGeneration()
	for i, res := range edgeBatch.Results {
		c.observe(s, commands[i], res)
		injected[i].rewrite(res)
	}
	if !c.silent {
		a.send(&rpc.AttachResponse{Frame: &rpc.AttachResponse_Results{Results: &rpc.ProposalResults{
			Shard: s.id, Generation: p.GetGeneration(), First: p.GetFirst(), Results: edgeBatch.Results,
			Shares: c.demand.Report(a.edge, p.GetOffers(), time.Now()),
		}}})
	}
}

func decode(encoded []byte) (commands []*rpc.Command, ok bool) {
	for len(encoded) > 0 {
		b, rest, ok := rpc.NextCommand(encoded)
		command := &rpc.Command{}
		if !ok || proto.Unmarshal(b, command) != nil {
			return nil, false
		}
		commands, encoded = append(commands, command), rest
	}
	return commands, true
}

// An injection replaces one code in the result of a command. The zero value changes nothing.
type injection struct{ from, to protocol.Code }

func (in injection) rewrite(res *rpc.Result) {
	if protocol.Code(res.GetCode()) != in.from || in.to == protocol.OK {
		return
	}
	res.Code = uint32(in.to)
	if in.to.Temporary() {
		res.RetryAfterMs = retryAfterMS
	}
}

// inject changes a command that the test wants to fail into one that stores nothing. The shard still counts it,
// recognises a retry, and blocks the lane after a temporary error. The result maps the code that the shard will return
// for the changed command to the code that the test wants.
func (c *Core) inject(command *rpc.Command) injection {
	if m := command.GetModerate(); m != nil && c.refuseModerate != nil {
		if code := c.refuseModerate(m); code != protocol.OK {
			command.Op = &rpc.Command_Release{Release: &rpc.Release{}}
			return injection{protocol.OK, code}
		}
	}

	p := command.GetPublish()
	if p == nil || c.refuse == nil || p.GetVerdict() == rpc.VerdictRefused {
		return injection{}
	}
	switch code := c.refuse(p); {
	case code == protocol.OK:
		return injection{}
	case code.Temporary():
		p.Verdict = rpc.VerdictNoSpace
		return injection{protocol.DiskFull, code}
	default:
		p.Verdict = rpc.VerdictRefused
		return injection{protocol.NotFound, code}
	}
}

// checkReset notes a fault unless a split, an expired lease or a newer generation explains a reset.
func (c *Core) checkReset(key laneKey, p *rpc.Proposal, code protocol.Code) {
	current, ok := c.generations[key]
	expectedFence := code == protocol.Fenced && (!ok || p.GetGeneration() < current)
	leaseExpired := code == protocol.LaneUnknown && p.GetFirst() > 1
	if expectedFence || leaseExpired {
		return
	}
	c.faults = append(c.faults, fmt.Sprintf("generation %d was reset at ordinal %d: %s", p.GetGeneration(), p.GetFirst(), code))
}

// observe counts an applied command, and notes a fault if no edge should have sent it.
func (c *Core) observe(s *shard, command *rpc.Command, res *rpc.Result) {
	if protocol.Code(res.GetCode()) == protocol.BadCommand {
		c.faults = append(c.faults, fmt.Sprintf("invalid command: %v", command))
	}
	if command.GetPublish() != nil {
		c.publishes++
	}
	if m := command.GetModerate(); m != nil {
		c.moderated = append(c.moderated, m)
	}

	names := []string{command.GetPublish().GetRoom(), command.GetReact().GetRoom(), command.GetModerate().GetRoom()}
	for _, p := range command.GetPresence().GetRooms() {
		c.presences[p.GetRoom()]++
		names = append(names, p.GetRoom())
	}
	for _, name := range names {
		if name != "" && c.shardOf(name) != s {
			c.faults = append(c.faults, "a command for "+name+" has reached another shard than the room's")
		}
	}
}

// Publishes returns how many publishes have reached the log, including look-ups and refused ones.
func (c *Core) Publishes() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.publishes
}
