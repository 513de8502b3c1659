package lane

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// stripContent returns the commands of a proposal for a leader whose disk is nearly full. Publishes lose their bodies,
// and the shard rejects them in order, unless they are retries. So leases, members and moderation, which share the lane,
// keep working. found reports whether there was a publish.
func stripContent(commands []byte) (stripped []byte, found bool) {
	for command, rest, ok := rpc.NextCommand(commands); ok; command, rest, ok = rpc.NextCommand(rest) {
		var decoded rpc.Command
		err := proto.Unmarshal(command, &decoded) // the shard rejects a malformed command
		if p := decoded.GetPublish(); err == nil && p != nil && p.Verdict < rpc.VerdictRefused {
			p.Origin = cmp.Or(p.Origin, protocol.BodyHash(p.Body))
			p.Verdict = rpc.VerdictNoSpace
			p.Body = nil
			p.Facts = nil
			found = true
			command, _ = proto.Marshal(&decoded) // it was just decoded
		}
		stripped = rpc.AppendCommand(stripped, command)
	}
	return stripped, found
}
