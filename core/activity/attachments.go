package activity

import (
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// Attachments are the edges that are attached to this node. Unlike their leases, they do not depend on control's leader.
// The zero value is ready to use.
type Attachments struct {
	mu     sync.Mutex // guards the field below
	hellos map[*Attachment]*rpc.Edge
}

// An Attachment is one stream of an edge. The next stream of that edge may begin before this one has ended.
type Attachment struct {
	all *Attachments
}

// Add records a new stream with its first hello.
func (a *Attachments) Add(hello *rpc.Edge) *Attachment {
	attachment := &Attachment{all: a}
	attachment.Update(hello)
	return attachment
}

// Among returns the newest hellos of the attached edges that have one of these sorted incarnations. They are shared and
// read only.
func (a *Attachments) Among(incarnations []uint64) (edges []*rpc.Edge) {
	a.mu.Lock()
	defer a.mu.Unlock()

	for _, hello := range a.hellos {
		if _, found := slices.BinarySearch(incarnations, hello.GetIncarnation()); found {
			edges = append(edges, hello)
		}
	}
	return edges
}

// Update replaces the edge's hello.
func (a *Attachment) Update(hello *rpc.Edge) {
	// The reports on word lists can be long, and the statuses of all nodes must fit into one response.
	hello = proto.CloneOf(hello)
	hello.Filters = nil

	a.all.mu.Lock()
	defer a.all.mu.Unlock()
	if a.all.hellos == nil {
		a.all.hellos = map[*Attachment]*rpc.Edge{}
	}
	a.all.hellos[a] = hello
}

// Remove forgets the stream. It may be called more than once.
func (a *Attachment) Remove() {
	a.all.mu.Lock()
	defer a.all.mu.Unlock()
	delete(a.all.hellos, a)
}
