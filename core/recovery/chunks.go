package recovery

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/barrage-im/barrage/core/restore"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// chunkBytes is the size at which a chunk is sent.
const chunkBytes = 64 << 10

type visitor = func(key, value []byte) error

// Send passes a shard's data to send, in chunks: first the history, if there is one, and then the settings, if they are
// newer than the history. The last chunk is marked, and may be empty.
func Send(d *restore.ShardData, send func(*rpc.RecoveryChunk) error) (err error) {
	chunk := &rpc.RecoveryChunk{}
	size := 0
	add := func(to *[][]byte, key, value []byte) error {
		*to = append(*to, bytes.Clone(key), bytes.Clone(value))
		size = size + len(key) + len(value)
		if size < chunkBytes {
			return nil
		}

		full := chunk
		chunk = &rpc.RecoveryChunk{}
		size = 0
		return send(full)
	}

	if d.Info.GetHistoryIndex() != 0 {
		err = d.History(func(key, value []byte) error { return add(&chunk.History, key, value) })
	}
	if err == nil && d.Info.GetNewerSettings() {
		err = d.Settings(func(key, value []byte) error { return add(&chunk.Settings, key, value) })
	}
	if err != nil {
		return err
	}

	chunk.Last = true
	return send(chunk)
}

// receive returns shard data that reads the chunks of Send from recv on demand. The history must be read before the settings.
func receive(info *rpc.RecoveryBackup, recv func() (*rpc.RecoveryChunk, error)) *restore.ShardData {
	// One chunk may have the end of the history and the first settings, so both readers share the current one.
	var chunk *rpc.RecoveryChunk

	// newReader returns a function that visits one part of each chunk, history or settings, until partEnded reports true.
	// Before the first recv, chunk is nil, and so both of its parts are empty.
	newReader := func(part func(*rpc.RecoveryChunk) [][]byte, partEnded func() bool) func(visitor) error {
		return func(visit visitor) (err error) {
			for {
				if err := visitAll(part(chunk), visit); err != nil || partEnded() {
					return err
				}
				if chunk, err = recv(); err != nil {
					return fmt.Errorf("the backup has not arrived completely: %w", err)
				}
			}
		}
	}

	return &restore.ShardData{
		Info:     info,
		History:  newReader((*rpc.RecoveryChunk).GetHistory, func() bool { return chunk.GetLast() || info.GetNewerSettings() && len(chunk.GetSettings()) > 0 }),
		Settings: newReader((*rpc.RecoveryChunk).GetSettings, func() bool { return chunk.GetLast() }),
	}
}

// visitAll visits a list in which keys and values alternate.
func visitAll(list [][]byte, visit visitor) error {
	for ; len(list) > 0; list = list[2:] {
		if len(list) < 2 || len(list[0]) == 0 {
			return errors.New("a chunk of the backup is malformed")
		}
		if err := visit(list[0], list[1]); err != nil {
			return err
		}
	}
	return nil
}
