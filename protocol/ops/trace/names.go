package trace

import "time"

// Names of spans, events and attributes. Those that begin with messaging are from
// OpenTelemetry's semantic conventions for messaging. The conventions are still in
// development; when they change, change the names here.
const (
	// Names of spans. The first and the last one are followed by the pattern of the
	// room's policy: there are few patterns, and they do not reveal the room.
	SpanPublish = "publish"
	SpanCommit  = "commit"
	SpanApply   = "apply"
	SpanDeliver = "deliver"

	// Events.
	EventChecked   = "checked"
	EventSent      = "sent"
	EventSentAgain = "sent again"
	EventProposed  = "proposed"
	EventFlushed   = "flushed"

	// Attributes.
	AttrSystem    = "messaging.system"
	AttrOperation = "messaging.operation.name"
	AttrType      = "messaging.operation.type"
	AttrPattern   = "messaging.destination.template"
	AttrRoom      = "messaging.destination.name"
	AttrSeq       = "messaging.message.id"
	AttrSize      = "messaging.message.body.size"
	AttrError     = "error.type"

	AttrVerdict   = "barrage.verdict"
	AttrDuplicate = "barrage.duplicate"
	AttrSlow      = "barrage.slow"      // traced because the publish was slow
	AttrShard     = "barrage.shard"     // of the room
	AttrEntry     = "barrage.entry"     // index in the shard's log
	AttrTogether  = "barrage.together"  // number of commands in the same entry
	AttrDelivered = "barrage.delivered" // number of members that it was sent to
	AttrBusy      = "barrage.busy"      // number of members with a blocked connection, who receive it later
)

const (
	system      = "barrage"
	typeSend    = "send"
	typeProcess = "process"
)

// About begins the span of an operation, SpanPublish or SpanDeliver, on a message.
// pattern is that of the room's policy.
func About(parent Context, operation, pattern string, start time.Time) *Span {
	kind, operationType := Producer, typeSend
	if operation == SpanDeliver {
		kind, operationType = Consumer, typeProcess
	}

	s := Begin(parent, operation+" "+pattern, kind, start)
	s.Set(AttrSystem, system)
	s.Set(AttrOperation, operation)
	s.Set(AttrType, operationType)
	s.Set(AttrPattern, pattern)
	return s
}
