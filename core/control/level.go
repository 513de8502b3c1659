package control

import (
	"encoding/binary"
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// levelKey is the key of the level, if it is above 1. The first release refuses unknown keys and shows them in the
// error, so this key tells the operator what to do.
const levelKey = "level above 1: start a newer version of barrage"

// Level returns the level that the cluster uses.
func (c *Control) Level() uint32 { return rpc.AsLevel(c.level) }

// FirstLevel returns the level of the node that created the cluster.
func (c *Control) FirstLevel() uint32 { return rpc.AsLevel(c.init.GetLevel()) }

// raiseLevel raises the level. The command is proposed only if it will succeed, because a node of an older version
// stops at the command even if it is refused.
func (c *Control) raiseLevel(actor string, in *rpc.RaiseLevel) *protocol.Error {
	switch allowed := rpc.LevelAllowed(c.nodes); {
	case in.GetLevel() <= c.Level():
		return nil
	case in.Level > allowed:
		return protocol.Errorf(protocol.Forbidden, "cannot raise the level to %d: some node does not support it, or an operator has pinned the level; %d is allowed", in.Level, allowed)
	}
	c.level = in.Level
	c.put([]byte(levelKey), binary.AppendUvarint(nil, uint64(c.level)))
	c.record(actor, "raise_level", fmt.Sprintf("level %d: %s", c.level, rpc.LevelBrings(c.level)))
	return nil
}

// LevelAllowed returns the highest level that all nodes and edges understand and that an operator's pin allows. Only
// the leader looks at the edges, before it proposes a level: replicas apply the command as earlier releases did.
func LevelAllowed(state *rpc.ControlState) uint32 {
	allowed := rpc.LevelAllowed(state.GetNodes())
	for _, e := range state.GetEdges() {
		allowed = min(allowed, rpc.EdgeLevel(e))
	}
	return allowed
}

// checkLevel refuses a node that does not support the formats in the logs.
func (c *Control) checkLevel(n *rpc.Node) *protocol.Error {
	if level := rpc.AsLevel(n.GetLevel()); level < c.Level() {
		return protocol.Errorf(protocol.Forbidden,
			"node %s runs version %s, which supports up to level %d; the cluster uses level %d: start a newer version", n.Id, n.Version, level, c.Level())
	}
	return nil
}

// readLevel loads the level, and nothing else.
func (c *Control) readLevel(r machine.Reader) error {
	value, found, err := r.Get([]byte(levelKey))
	if err != nil || !found {
		return err
	}

	content, err := machine.OpenValue([]byte(levelKey), value)
	if err != nil {
		return err
	}
	return c.loadLevel(content)
}

func (c *Control) loadLevel(content []byte) error {
	level, n := binary.Uvarint(content)
	if n <= 0 {
		return fmt.Errorf("stored level: %w", machine.ErrCorrupt)
	}
	if err := machine.CheckLevel(level); err != nil {
		return err
	}

	c.level = uint32(level)
	return nil
}
