package webhook

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// payload is the body of every request.
type payload struct {
	Type      string    `json:"type"`
	Timestamp time.Time `json:"timestamp"` // of the newest event, so that a repeated request has the same body
	Data      batch     `json:"data"`
}

type batch struct {
	Shard  uint32  `json:"shard"`
	Events []event `json:"events"`
}

// event is an event as receivers see it.
type event struct {
	ID       string          `json:"id"`
	Type     string          `json:"type"`
	Time     time.Time       `json:"time"`
	Room     string          `json:"room,omitempty"`
	Epoch    string          `json:"epoch,omitempty"`
	Seq      uint64          `json:"seq,omitempty"`
	First    uint64          `json:"first,omitempty"` // of the events that were lost, with Last
	Last     uint64          `json:"last,omitempty"`
	User     string          `json:"user,omitempty"`
	Name     string          `json:"name,omitempty"`
	Members  *uint64         `json:"members,omitempty"`
	Message  json.RawMessage `json:"message,omitempty"`
	Action   string          `json:"action,omitempty"`
	Until    *time.Time      `json:"until,omitempty"`
	By       string          `json:"by,omitempty"`
	Region   string          `json:"region,omitempty"`
	State    string          `json:"state,omitempty"`
	Previous string          `json:"previous,omitempty"`
	Reason   string          `json:"reason,omitempty"`
}

const (
	bodyType = "room.events"
	testType = "webhook.test"
	// recordField is the field of barrage.v1.Batch that has messages.
	recordField = 15
)

func eventOf(e *rpc.RoomEvent) event {
	out := event{
		ID: e.GetId(), Type: e.GetType(), Time: time.UnixMilli(e.GetTimeMs()).UTC(), Room: e.GetRoom(), Seq: e.GetSeq(), Last: e.GetLast(),
		User: e.GetUser(), Name: e.GetName(), Action: e.GetAction(), By: e.GetActor(), Reason: e.GetReason(),
		Region: e.GetRegion(), State: e.GetState(), Previous: e.GetPrevious(),
	}
	if e.GetType() == rpc.EventLost {
		out.First, out.Seq = out.Seq, 0
	}
	if e.GetEpoch() != 0 {
		out.Epoch = protocol.FormatEpoch(e.GetEpoch())
	}
	if strings.HasPrefix(e.GetType(), "room.") || strings.HasPrefix(e.GetType(), "member") {
		out.Members = new(e.GetMembers()) // 0 is meaningful here
	}
	if e.GetUntilMs() != 0 {
		out.Until = new(time.UnixMilli(e.GetUntilMs()).UTC())
	}
	if len(e.GetMessage()) > 0 {
		record := protowire.AppendBytes(protowire.AppendTag(nil, recordField, protowire.BytesType), e.GetMessage())
		// A damaged message is left out. The event still has its seq, and the events
		// behind it must not wait for ever.
		if text, err := protocol.AppendRecordsJSON(nil, record); err == nil {
			out.Message = text
		}
	}
	return out
}

// encode returns the body for some events, and the id of the request. Equal events give
// the same id, from every process.
func encode(shard uint32, events []event) (id string, body []byte, err error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(payload{bodyType, events[len(events)-1].Time, batch{shard, events}}); err != nil {
		return "", nil, err
	}
	body = bytes.TrimSuffix(b.Bytes(), []byte("\n"))
	digest := sha256.Sum256(body)
	return "msg_" + hex.EncodeToString(digest[:16]), body, nil
}
