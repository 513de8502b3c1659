package service

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/export"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// exportPageBytes bounds the records of one page of an export, as on an edge.
const exportPageBytes = 128 << 10

// ExportPages returns a function that reads one page of a room's history from core, for an export.
// timeout limits the wait for each page.
func ExportPages(core rpc.OperatorClient, timeout time.Duration) export.Read {
	return func(ctx context.Context, h *wire.History) (*wire.Messages, error) {
		req := &rpc.HistoryRequest{Room: h.GetRoom(), From: h.GetFrom(), TimeMs: h.GetTimeMs(), Limit: protocol.MaxHistory, MaxBytes: exportPageBytes, Export: true}
		if h.GetEpoch() != "" {
			var err error
			if req.Epoch, err = protocol.ParseEpoch(h.GetEpoch()); err != nil {
				return nil, err
			}
		}

		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		page, err := core.RoomHistory(ctx, req)
		if err != nil {
			return nil, err
		}

		switch code := protocol.Code(page.GetCode()); {
		case code == protocol.NotFound:
			return nil, protocol.Errorf(code, "there is no room %s now; a room is dropped when it has had no members and no messages for a while", req.Room)
		case code != protocol.OK:
			return nil, &protocol.Error{Code: code, Message: fmt.Sprintf("core cannot read the history of room %s: %s", req.Room, code.Name())}
		case req.TimeMs != 0 && page.GetTimeSeq() == 0:
			// An older core node ignores TimeMs, so it does not say which seq belongs to that time.
			return nil, protocol.Errorf(protocol.Unsupported, "history can be read by time once the core nodes are upgraded")
		}

		var batch wire.Batch // encoded records are a batch that has only this field
		if protocol.CRC(page.GetRecords()) != page.GetCrc() || proto.Unmarshal(page.GetRecords(), &batch) != nil {
			return nil, protocol.Errorf(protocol.Corrupt, "the records of room %s were corrupted in transit", req.Room)
		}

		return &wire.Messages{
			Epoch: protocol.FormatEpoch(page.GetEpoch()), First: page.GetFirst(), Head: page.GetHead(), More: page.GetMore(), TimeSeq: page.GetTimeSeq(),
			Messages: batch.GetMessages(),
		}, nil
	}
}
