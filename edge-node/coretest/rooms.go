package coretest

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Append adds messages to a room, as if they were published on another edge.
func (c *Core) Append(name string, texts ...string) (head uint64) {
	c.change(func() {
		for chunk := range slices.Chunk(texts, blockRecords) {
			var publishes []*rpc.Publish
			for _, text := range chunk {
				publishes = append(publishes, &rpc.Publish{User: "core", Body: protocol.AppendBody(nil, "core", "", "", text, nil)})
			}
			c.publish(name, publishes...)
		}
		info, _ := c.shardOf(name).Info(name)
		head = info.Head
	})
	return head
}

// Put publishes a message so that it gets the marks Shadow, Moderator and Reserved as given.
func (c *Core) Put(name string, mark protocol.RecordMark, sender, kind, text string, data []byte) (seq uint64) {
	p := &rpc.Publish{User: sender, Reserved: mark.Reserved, Body: protocol.AppendBody(nil, sender, "", kind, text, data)}
	if mark.Shadow {
		p.Verdict = rpc.VerdictShadow
	}
	if mark.Moderator {
		p.Rank = uint32(rpc.Rank_MODERATOR)
	}
	c.change(func() { seq = c.publish(name, p) })
	return seq
}

// publish completes publishes, applies them in one entry, and returns the last seq. Caller holds mu.
func (c *Core) publish(name string, publishes ...*rpc.Publish) uint64 {
	s := c.shardOf(name)
	c.raiseLevel(s)
	var commands []*rpc.Command
	for i, p := range publishes {
		p.Room = name
		p.Key = fmt.Sprintf("coretest-%d-%d", c.index, i)
		p.Settings = s.storedSettings(name).GetDigest()
		p.Service = s.Level() >= rpc.LevelSlowMode // exempt from slow mode
		commands = append(commands, &rpc.Command{Op: &rpc.Command_Publish{Publish: p}})
	}
	return c.applyAsOtherEdge(s, commands...).GetSeq()
}

// visit lets a session join and leave. That creates the room, and makes it adopt its policy. Caller holds mu.
func (c *Core) visit(name string) {
	presence := &rpc.Presence{Rooms: []*rpc.RoomPresence{{Room: name, Sessions: 1}, {Room: name}}}
	c.applyAsOtherEdge(c.shardOf(name), &rpc.Command{Op: &rpc.Command_Presence{Presence: presence}})
}

// Trim removes all messages before first, by shortening the room's retention for a moment.
func (c *Core) Trim(name string, first uint64) {
	c.change(func() {
		info, _ := c.shardOf(name).Info(name)
		if first > info.Head {
			panic("coretest: Trim must keep the newest message")
		}
		short := proto.CloneOf(c.policy)
		short.Pattern, short.RetainMessages = name, uint32(info.Head-first+1)
		c.setPolicies(short, c.policy)
		c.visit(name)
		c.setPolicies(c.policy)
	})
}

// Renew discards all that is stored for a room and creates it again, under another epoch.
func (c *Core) Renew(name string) {
	c.change(func() {
		s := c.shardOf(name)
		// Split the room off into a store of its own, and keep only the rest.
		others, _ := s.split(&rpc.Cut{Split: true, Rules: []*rpc.CutRule{{Pattern: name, Moves: true}}})
		c.shards[s.id] = loadShard(s.id, others)
		c.visit(name)
	})
}

// Messages returns the stored messages of a room, oldest first.
func (c *Core) Messages(name string) (list []*wire.Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for from := uint64(0); ; {
		page := c.shardOf(name).history(&rpc.HistoryRequest{Room: name, From: from})
		list = append(list, messagesOf(page)...)
		if !page.GetMore() {
			return list
		}
		from = page.GetStart() + uint64(page.GetCount())
	}
}

func messagesOf(page *rpc.HistoryPage) []*wire.Message {
	batch := &wire.Batch{}
	must(proto.Unmarshal(page.GetRecords(), batch))
	return batch.GetMessages()
}

// Texts returns the texts of a room's messages, oldest first.
func (c *Core) Texts(name string) (texts []string) {
	for _, m := range c.Messages(name) {
		texts = append(texts, m.GetText())
	}
	return texts
}

// Members returns the number of sessions in a room, and of presence commands for it.
func (c *Core) Members(name string) (sessions uint32, commands int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	info, _ := c.shardOf(name).Info(name)
	return uint32(info.Members), c.presences[name]
}

// Reactions returns the sum of a room's reactions.
func (c *Core) Reactions(name string) (sum uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	info, _ := c.shardOf(name).Info(name)
	for _, n := range info.Reactions {
		sum += n.GetCount()
	}
	return sum
}
