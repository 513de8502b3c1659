package coretest

import (
	"fmt"
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/machine/machinetest"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A shard is a state machine with its store. Core.mu guards it.
type shard struct {
	*room.Shard
	id       uint32
	store    *machinetest.Memory
	minTime  int64                        // of the next entry
	settings map[string]*rpc.RoomSettings // the last change, by room; the store has no trace of cleared settings
}

func loadShard(id uint32, store *machinetest.Memory) *shard {
	s := &shard{Shard: room.New(id), id: id, store: store, settings: map[string]*rpc.RoomSettings{}}
	must(s.Load(store))
	return s
}

// split divides a copy of the shard's store.
func (s *shard) split(split *rpc.Cut) (parent, child *machinetest.Memory) {
	parent, child = &machinetest.Memory{}, &machinetest.Memory{}
	must(machine.All(s.store, func(key, value []byte) error {
		kept, moved, err := s.Divide(split, key, value)
		if kept != nil {
			parent.Set(key, kept)
		}
		if moved != nil {
			child.Set(key, moved)
		}
		return err
	}))
	must(s.FinishSplit(parent, parent, child))
	return parent, child
}

// lease returns the command that begins a generation.
func (s *shard) lease(ttlMS uint32) *rpc.Command {
	return &rpc.Command{Op: &rpc.Command_Lease{Lease: &rpc.Lease{TtlMs: ttlMS, Cut: s.LastSplit()}}}
}

// apply applies an entry with one edge batch. Caller holds mu, as for all methods in this file.
func (c *Core) apply(s *shard, edge, generation, first uint64, commands []byte) room.EdgeBatchResult {
	c.index++
	edgeBatch := room.AppendEdgeBatch(nil, edge, generation, first, commands)
	applied, err := s.Apply(c.index, room.AppendEntry(nil, max(time.Now().Add(c.ahead).UnixMilli(), s.minTime), edgeBatch), s.store)
	must(err)
	effects := applied.(*room.Effects)
	for _, u := range effects.Updates {
		if u.Settings != nil {
			s.settings[u.Room] = u.Settings
		}
	}
	return effects.EdgeBatches[0]
}

func (c *Core) applyAsLeader(s *shard, command *rpc.Command) *rpc.Result {
	const noEdge, noGeneration, noOrdinal = 0, 0, 0 // the leader's own commands belong to no lane
	return c.apply(s, noEdge, noGeneration, noOrdinal, encode(command)).Results[0]
}

// applyAsOtherEdge applies commands of an edge that is not under test. They must succeed. It returns the last result.
func (c *Core) applyAsOtherEdge(s *shard, commands ...*rpc.Command) *rpc.Result {
	const incarnation = math.MaxUint64
	// The log index serves as the generation, so each call begins a new one, with a lease at ordinal 1.
	results := c.apply(s, incarnation, c.index, 1, append(encode(s.lease(0)), encode(commands...)...)).Results
	for _, res := range results {
		mustSucceed(res)
	}
	return results[len(results)-1]
}

// raiseLevel brings a shard to the cluster's level.
func (c *Core) raiseLevel(s *shard) {
	if level := c.state.GetLevel(); s.Level() < level {
		mustSucceed(c.applyAsLeader(s, &rpc.Command{Op: &rpc.Command_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: level}}}))
	}
}

func (c *Core) setPolicies(policies ...*rpc.Policy) {
	for _, s := range c.shards {
		table := &rpc.Policies{Version: s.PoliciesVersion() + 1, Policies: policies}
		mustSucceed(c.applyAsLeader(s, &rpc.Command{Op: &rpc.Command_Policies{Policies: table}}))
	}
}

func encode(commands ...*rpc.Command) (encoded []byte) {
	for _, command := range commands {
		b, err := proto.Marshal(command)
		must(err)
		encoded = rpc.AppendCommand(encoded, b)
	}
	return encoded
}

// must panics on an error. The store is in memory, so only a bug causes one.
func must(err error) {
	if err != nil {
		panic(fmt.Errorf("coretest: %w", err))
	}
}

// mustSucceed panics if a test sets up something that the real rules do not allow.
func mustSucceed(res interface{ GetCode() uint32 }) {
	if code := protocol.Code(res.GetCode()); code != protocol.OK {
		panic("coretest: the shard refused a command of the test: " + code.Name())
	}
}
