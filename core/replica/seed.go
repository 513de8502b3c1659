package replica

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// SeedShard creates and opens a new shard whose only voter is this node. fill writes its first state. As with the child
// of a split, one durable write makes the shard exist, and the next start discards what a crash has left before it.
func (n *Node) SeedShard(id uint32, fill func(*Draft) error) error {
	if reserved, err := n.expectChild(id); err != nil || !reserved {
		return errors.Join(fmt.Errorf("this node has had a shard %d before", id), err)
	}

	position := firstPosition()
	position.Generation = childGeneration
	draft := n.newDraft(id, position)
	draft.hasSpace = func() bool { return n.disk.admitsCopy(nil) }

	self := &rpc.ShardMember{Id: n.cfg.Node, Address: n.cfg.Address, Voter: true}
	members, err := proto.Marshal(&rpc.CutShard{FirstIndex: position.Index, Members: []*rpc.ShardMember{self}})
	if err == nil {
		err = fill(draft)
	}
	if err != nil {
		return errors.Join(err, n.abandonChild(id))
	}

	err = n.runUntilFatal(func() error {
		return errors.Join(n.store.SetOrigin(id, members), n.store.SwitchTo(id, position))
	})
	if err == nil {
		_, err = n.OpenShard(id)
	}

	// End the reservation of expectChild.
	n.changing.Lock() // see eachUnused
	defer n.changing.Unlock()
	n.children.mu.Lock()
	defer n.children.mu.Unlock()
	delete(n.children.byID, id)
	return err
}
