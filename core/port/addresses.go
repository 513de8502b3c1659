package port

import (
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/peer/addressbook"
)

// Addresses returns what this node knows about the addresses of the others. The caller runs it.
func (p *Port) Addresses() *addressbook.Book { return p.addresses }

// peers returns the other members. It leaves out this node's earlier IDs too.
func (p *Port) peers() (peers []addressbook.Peer) {
	self := shards.BaseName(p.shards.Self().GetId())
	for _, n := range p.shards.State().GetNodes() {
		if name := shards.BaseName(n.GetId()); !n.GetRemoved() && name != self {
			peers = append(peers, addressbook.Peer{Address: n.GetAddress(), Name: name})
		}
	}
	return peers
}
