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
	if free, err := n.expectChild(id); err != nil || !free {
		return errors.Join(fmt.Errorf("this node has had a shard %d before", id), err)
	}
	at := firstPosition()
	at.Generation = childGeneration
	d := n.newDraft(id, at)
	d.hasSpace = func() bool { return n.disk.admitsCopy(nil) }
	members, err := proto.Marshal(&rpc.CutShard{FirstIndex: at.Index, Members: []*rpc.ShardMember{{Id: n.cfg.Node, Address: n.cfg.Address, Voter: true}}})
	if err == nil {
		err = fill(d)
	}
	if err != nil {
		return errors.Join(err, n.abandonChild(id))
	}
	err = n.watched(func() error {
		return errors.Join(n.store.SetOrigin(id, members), n.store.SwitchTo(id, at))
	})
	if err == nil {
		_, err = n.OpenShard(id)
	}
	n.changing.Lock() // see eachUnused
	defer n.changing.Unlock()
	n.children.mu.Lock()
	defer n.children.mu.Unlock()
	delete(n.children.byID, id)
	return err
}
