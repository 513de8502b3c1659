package hub

import (
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// encodeFrame encodes one frame for connections of this format.
func encodeFrame(f transport.Format, frame *wire.ServerFrame) []byte {
	return f.AppendImage(nil, protocol.AppendServer(nil, f.Encoding(), frame))
}

// omitted counts the messages that a batch leaves out: see protocol.Sample.
type omitted struct{ merged, dropped uint64 }

func (o omitted) count() uint64 { return o.merged + o.dropped }

// encodeBatch encodes a batch of records for connections of this format. An error means
// that the records are damaged.
func encodeBatch(f transport.Format, room string, epoch uint64, records []byte, o omitted) ([]byte, error) {
	return f.EncodeBatch(room, protocol.FormatEpoch(epoch), o.merged, o.dropped, records)
}
