package msglog

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A message stays in the store for at least protocol.KeyWindow, even if a busy room's history has moved on. This file
// reads single messages for as long as that.

// stores reports whether the log still has the block of a seq.
func (l *Log) stores(seq uint64) bool {
	open := l.entry.block
	inClosedBlock := l.oldest != 0 && seq >= l.oldest
	inOpenBlock := open != nil && seq >= open.first
	return seq <= l.head && (inClosedBlock || inOpenBlock)
}

// Describe returns the sender and the mark of a message. The sender is empty if the message is no longer stored.
func (l *Log) Describe(seq uint64) (sender string, mark protocol.RecordMark) {
	if !l.stores(seq) {
		return "", mark
	}

	l.readRecords(seq, func(at uint64, m protocol.RecordMark, record []byte) {
		if at == seq {
			sender = string(protocol.RecordSender(record))
			mark = m
		}
	})
	return sender, mark
}

// ReadMessage reads one message, or its tombstone, at the wall-clock time now. If it has left the history, it is still
// found while it is stored, unless it is older than the retention. The errors are those of History.
func ReadMessage(r machine.Reader, view View, seq uint64, now int64) (*wire.Message, *protocol.Error) {
	if seq > view.Head {
		return nil, outside(protocol.Future, view, "message %d does not exist yet", seq)
	}

	page, err := History(r, View{Room: view.Room, Epoch: view.Epoch, First: seq, Head: seq}, seq, 1 /* limit */, 0 /* maxBytes */, false /* reverse */)
	if err != nil {
		return nil, err
	}
	_, encoded, _, ok := protocol.NextRecord(page.Records)
	m := &wire.Message{}
	if !ok || proto.Unmarshal(encoded, m) != nil {
		return nil, view.Damaged(seq)
	}

	if seq < view.First && now-m.TimeMs > int64(view.Policy.GetRetainAgeMs()) {
		return nil, outside(protocol.Trimmed, view, "message %d has expired", seq)
	}
	return m, nil
}
