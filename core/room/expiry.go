package room

import (
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/policy"
	"github.com/barrage-im/barrage/core/room/sanction"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// An Expiry counts what a stored shard will remove when it starts at a later time.
type Expiry struct {
	Rooms     uint64 // that lose messages
	Messages  uint64
	Sanctions uint64

	now      int64
	messages *msglog.ExpiryCounter
}

// NewExpiry returns an Expiry for a time of the shard.
func NewExpiry(now int64, level uint32, policies *rpc.Policies) *Expiry {
	table := policy.New(&txn.Tx{Level: level})
	table.Replace(policies)

	policyOf := func(name string) *rpc.Policy { return table.WithRetention(name, table.Match(name).Policy) }
	return &Expiry{now: now, messages: msglog.NewExpiryCounter(now, policyOf)}
}

// AddHistory counts the messages of a key-value entry. The entries must come in the order of their keys.
func (e *Expiry) AddHistory(key, value []byte) error {
	switch key[0] {
	case keyspace.Block:
		return e.messages.AddBlock(key, value)

	case keyspace.Room:
		expired, err := e.messages.CountRoom(key, value)
		if expired > 0 {
			e.Rooms++
			e.Messages += expired
		}
		return err
	}
	return nil
}

// AddSetting counts a key-value entry if it is a sanction that has ended.
func (e *Expiry) AddSetting(key, value []byte) error {
	if key[0] != keyspace.Sanction {
		return nil
	}

	content, err := machine.OpenValue(key, value)
	if err != nil {
		return err
	}
	_, stored, ok := sanction.Decode(key[1:], content)
	if !ok {
		return fmt.Errorf("stored sanction %q: %w", key, ErrCorrupt)
	}

	if sanction.HasEnded(stored, e.now) {
		e.Sanctions++
	}
	return nil
}
