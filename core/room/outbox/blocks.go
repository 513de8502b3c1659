package outbox

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A blockReader reads the messages that records refer to. The records of many rooms are interleaved, so it reads a
// room's consecutive blocks in one scan, and keeps them until their records are read.
type blockReader struct {
	store machine.Reader
	runs  map[string]*blockRun // by room
}

// A blockRun is a room's consecutive messages that were not visited yet.
type blockRun struct {
	view    msglog.View
	records []byte // nil: not read yet
}

// newBlockReader groups each room's consecutive messages into a run, which is later read in one scan. It stops at about
// twice the bytes that one call of Events returns. The messages of other records are read separately.
func newBlockReader(store machine.Reader, records []record) blockReader {
	r := blockReader{store, map[string]*blockRun{}}
	for i, size := 0, 0; i < len(records) && size < 2*maxEventsSize; i++ {
		rec := &records[i]
		switch run := r.runs[rec.room]; {
		case rec.count == 0: // the record has no messages
		case run == nil:
			r.runs[rec.room] = runOf(rec)
		case run.view.Head+1 == rec.first:
			run.view.Head = rec.last()
			size += rec.bytes
		}
	}
	return r
}

func runOf(rec *record) *blockRun {
	return &blockRun{records: rec.messages, view: msglog.View{Room: rec.room, Epoch: rec.epoch, First: rec.first, Head: rec.last()}}
}

// each visits the messages of a record.
func (r blockReader) each(rec *record, visit func(m *wire.Message, encoded []byte)) *protocol.Error {
	run := r.runs[rec.room]
	planned := run != nil && run.view.First == rec.first && run.view.Head >= rec.last()

	// If the run cannot be read, a later block may be damaged. This record is then read alone, and still delivered.
	if !planned || run.read(r.store) != nil {
		run = runOf(rec)
		if err := run.read(r.store); err != nil {
			return err
		}
	}

	var m wire.Message
	for ; run.view.First <= rec.last(); run.view.First++ {
		_, encoded, rest, ok := protocol.NextRecord(run.records)
		if !ok || proto.Unmarshal(encoded, &m) != nil {
			return run.view.Damaged(run.view.First)
		}
		run.records = rest
		visit(&m, encoded)
	}
	return nil
}

func (run *blockRun) read(store machine.Reader) (err *protocol.Error) {
	if run.records == nil {
		run.records, err = msglog.Blocks(store, run.view)
	}
	return err
}
