package room_test

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// discard is a store that drops all writes.
type discard struct{}

func (discard) Set(_, _ []byte)         {}
func (discard) Delete(_ []byte)         {}
func (discard) DeleteRange(_, _ []byte) {}

// BenchmarkApply applies entries with 256 publishes of 100 bytes each. ns/publish is the cost of one of them. The
// time advances so that, from 600 entries on, keys are forgotten and blocks are deleted as fast as new ones are
// added. A webhook that receives nothing keeps them.
func BenchmarkApply(b *testing.B) {
	for _, c := range []struct {
		name    string
		rooms   int
		webhook *rpc.Webhook
	}{
		{"rooms=1", 1, nil},
		{"rooms=50", 50, nil},
		{"rooms=50,webhook", 50, &rpc.Webhook{Name: "w", Events: []string{rpc.EventMessagePublished}}}, // that receives nothing
	} {
		b.Run(c.name, func(b *testing.B) {
			const publishes = 256
			s := newReplica()
			now := int64(1)
			if c.webhook != nil {
				hooks := fromLeader(raiseLevel(rpc.LevelWebhooks), webhooks(1, c.webhook))
				if _, err := s.Apply(0, room.AppendEntry(nil, now, hooks), discard{}); err != nil {
					b.Fatal(err)
				}
			}
			table := fromLeader(policies(1, bigRate()))
			open := fromEdge(laneAt{edge: 7, generation: 1, first: 1}, lease("e", 600_000))
			if _, err := s.Apply(1, room.AppendEntry(nil, now, append(table, open...)), discard{}); err != nil {
				b.Fatal(err)
			}
			// The key of each publish is incremented in place.
			const mark = "00000000"
			commands, numbers := make([][]byte, publishes), make([][]byte, publishes)
			for j := range commands {
				commands[j] = publish(fmt.Sprintf("room-%d", j%c.rooms), fmt.Sprintf("user-%d", j), "key-"+mark, strings.Repeat("m", 100))
				at := bytes.Index(commands[j], []byte(mark))
				numbers[j] = commands[j][at : at+len(mark)]
			}
			var entry []byte
			next := uint64(2)
			b.ReportAllocs()
			b.ResetTimer()
			for i := range b.N {
				now += 200
				for _, n := range numbers {
					hex.Encode(n, binary.BigEndian.AppendUint32(nil, uint32(i)))
				}
				entry = room.AppendEntry(entry[:0], now, room.AppendEdgeBatch(nil, 7, 1, next, rpc.PackCommands(commands...)))
				effects, err := s.Apply(uint64(i)+2, entry, discard{})
				if err != nil {
					b.Fatal(err)
				}
				if r := effects.(*room.Effects).EdgeBatches[0].Results[publishes-1]; r.Code != 0 || r.Duplicate {
					b.Fatal(r)
				}
				next += publishes
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/publishes, "ns/publish")
		})
	}
}

func bigRate() *rpc.Policy {
	return &rpc.Policy{Pattern: "*", PublishRate: rpc.EffectivePolicy(&rpc.Policy{PublishRate: 1 << 31}).PublishRate, PublishBurst: 1 << 31}
}
