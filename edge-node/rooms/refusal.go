package rooms

import (
	"cmp"
	"errors"

	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// firstInternalCode is the lowest code that is not for clients. They get Unavailable
// instead.
const firstInternalCode = 300

// What clients are told when core refuses a publish, a moderator's command or a page.
var (
	publishRefusals = map[protocol.Code]string{
		protocol.KeyConflict:     "this key was used for a different message; use a new key for each message",
		protocol.Expired:         "the message was not stored before its timeout",
		protocol.Timeout:         "core did not answer in time, so it is unknown whether the message was stored; send it again with the same key",
		protocol.RateLimited:     upstream.RoomAtRateLimit,
		protocol.SettingsChanged: "the room's settings have just changed; send the message again",
		protocol.QueueFull:       "the message needs a moderator's approval, and too many are waiting for one; send it later",
		protocol.Held:            "the message is waiting for approval by a moderator",
		protocol.Blocked:         "a moderator has denied the message",
		protocol.RoomFull:        "this room is full, and takes no more messages",
		protocol.SlowMode:        "this room is in slow mode",
		protocol.OutOfOrder:      "an earlier message was refused temporarily; send that one first",
		protocol.KeysFull:        "the room has reached its limit of message keys; try again later",
		protocol.DiskFull:        "the room's core nodes are out of disk space; try again later",
		protocol.Muted:           "you are muted in this room",
		protocol.Banned:          "you are banned from this room",
		protocol.TooLarge:        "the message is larger than this room allows",
		protocol.Unavailable:     "core cannot be reached at the moment; send the message again",
	}
	moderateRefusals = map[protocol.Code]string{
		protocol.Forbidden:   "a user with a higher role, the application or an operator made this decision; ask them to change it",
		protocol.NotFound:    "the room does not exist at the moment",
		protocol.Trimmed:     "the room's history does not have this message",
		protocol.Future:      "the room's history does not have this message",
		protocol.BadArgument: "this action is not possible; for example, a retraction cannot be retracted",
		protocol.Expired:     "the command was not carried out before its timeout",
		protocol.Timeout:     "core did not answer in time, so the outcome is unknown; it is safe to repeat the command",
		protocol.Overloaded:  "the room has reached its limit of sanctions; lift some first",
		protocol.Unavailable: "core cannot be reached at the moment; try again",
	}
	pageRefusals = map[protocol.Code]string{
		protocol.NotFound:     "the room does not exist at the moment",
		protocol.Trimmed:      "history no longer has these messages; first is the oldest one that it has",
		protocol.Future:       "no message with this number has been published yet",
		protocol.Banned:       "you are banned from this room",
		protocol.EpochChanged: "the room has been restored or re-created since then",
	}
)

// coreRefusal returns the error for a code from core. If messages has no text for the
// code, the argument otherwise is used.
func coreRefusal(code protocol.Code, messages map[protocol.Code]string, otherwise string) *protocol.Error {
	e := &protocol.Error{Code: code, Message: cmp.Or(messages[code], otherwise)}
	if code >= firstInternalCode {
		e.Code = protocol.Unavailable
	}
	return e
}

// publishError returns the error for a client whose publish core refused.
func publishError(code protocol.Code, r *rpc.Result) *protocol.Error {
	if code == protocol.EpochChanged {
		return outdatedAddress(r.GetEpoch())
	}

	e := coreRefusal(code, publishRefusals, "core refused the message")
	e.Message = cmp.Or(r.GetDetail(), e.Message)
	e.RetryAfter = int64(r.GetRetryAfterMs())
	if code == protocol.KeyConflict {
		e.Seq = r.GetSeq()
	}
	return e
}

// moderateError returns the error for a moderator whose command core did not carry out.
func moderateError(code protocol.Code, r *rpc.Result) *protocol.Error {
	if code == protocol.EpochChanged {
		return outdatedAddress(r.GetEpoch())
	}

	e := coreRefusal(code, moderateRefusals, "core refused the command")
	e.Message = cmp.Or(r.GetDetail(), e.Message)
	e.RetryAfter = int64(r.GetRetryAfterMs())
	return e
}

// sanctionRefusal returns the error for a user who is muted or banned.
func (s *Service) sanctionRefusal(room string, sanction *rpc.Sanction) *protocol.Error {
	return hub.Refusal(room, s.core.WithCurrentEnd(room, sanction))
}

// sanctionError is moderateError for a moderator who is muted or banned.
func (s *Service) sanctionError(room string, r *rpc.Result) *protocol.Error {
	e := s.sanctionRefusal(room, r.GetSanction())
	e.Message = cmp.Or(r.GetDetail(), e.Message)
	return e
}

// A controlResponse is a response of core that explains its own refusal.
type controlResponse interface {
	GetCode() uint32
	GetMessage() string
}

// controlError returns the error of a response, or nil.
func controlError(res controlResponse) *protocol.Error {
	code := protocol.Code(res.GetCode())
	if code == protocol.OK {
		return nil
	}
	e := coreRefusal(code, nil, res.GetMessage())
	if e.Code.Temporary() {
		e.RetryAfter = 1000
	}
	return e
}

func pageError(code protocol.Code, page *rpc.HistoryPage) *protocol.Error {
	e := coreRefusal(code, pageRefusals, "history cannot be read at the moment")
	e.First, e.Head = page.GetFirst(), page.GetHead()
	switch {
	case code == protocol.EpochChanged:
		e.Epoch = protocol.FormatEpoch(page.GetEpoch())
	case pageRefusals[code] == "":
		e.RetryAfter = 1000
	}
	return e
}

// DamagedPage is the error for a page whose records cannot be decoded.
func DamagedPage() *protocol.Error {
	return protocol.Errorf(protocol.Corrupt, "the page from core is damaged; try again")
}

// AsError converts err to an error for clients. Errors that are not for clients become
// Unavailable.
func AsError(err error) *protocol.Error {
	if e, ok := errors.AsType[*protocol.Error](err); ok && e.Code < firstInternalCode {
		return e
	}
	return &protocol.Error{Code: protocol.Unavailable, Message: "core cannot be reached at the moment; try again", RetryAfter: 1000}
}
