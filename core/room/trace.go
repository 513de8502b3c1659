package room

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// The log also contains the trace contexts of messages, so that every node knows which messages are traced. They do
// not change the state, and are not stored with the messages.

// fieldTraces is the field number in rpc.Section.
const fieldTraces = 5

// maxTraceContext bounds a trace context, in bytes. It leaves space for longer ones of later versions.
const maxTraceContext = 64

// AppendTraces appends traces to the commands for AppendEdgeBatch. It does not change the bytes of commands.
func AppendTraces(commands []byte, traces []*rpc.Trace) []byte {
	commands = slices.Clip(commands)
	for _, t := range traces {
		body, err := proto.Marshal(t)
		if err != nil || len(t.GetContext()) > maxTraceContext {
			continue
		}
		commands = protowire.AppendBytes(protowire.AppendTag(commands, fieldTraces, protowire.BytesType), body)
	}
	return commands
}

// trace adds one trace. An invalid one is ignored.
func (batch *edgeBatch) trace(b []byte) {
	t := &rpc.Trace{}
	if proto.Unmarshal(b, t) == nil && len(t.GetContext()) <= maxTraceContext {
		batch.traces = append(batch.traces, t)
	}
}

// addTrace adds the trace of command i to the room's block, if that command has appended a message. The block's readers
// then know that the message is traced.
func (pb *publisher) addTrace(batch *edgeBatch, i int, res *rpc.Result) {
	if batch.commands[i].op != opPublish || protocol.Code(res.GetCode()) != protocol.OK || res.GetDuplicate() {
		return
	}
	for _, t := range batch.traces {
		if t.GetOrdinal() == batch.first+uint64(i) {
			pb.rooms.get(string(pb.view.Room)).log.AddTrace(&rpc.TracedMessage{Seq: res.GetSeq(), Context: t.GetContext()})
			return
		}
	}
}
