package hub

import (
	"github.com/barrage-im/barrage/protocol"
)

// A shadow is a message that only its sender and the moderators can see. For all other
// members the tail has a placeholder (the withheld form), so that they share one encoded batch.
// The full record is kept separately.
type shadow struct {
	seq    uint64
	sender string
	record []byte // the full record, with its mark
}

// A viewer identifies for whom records are prepared.
type viewer struct {
	user      string
	moderates bool
}

// sees reports whether the viewer may see the content of this sender's shadow messages.
func (v viewer) sees(sender string) bool { return v.moderates || sender == v.user }

// seesAny reports whether the viewer may see the content of any message in the list.
func (v viewer) seesAny(list []shadow) bool {
	if v.moderates {
		return len(list) > 0
	}
	for i := range list {
		if list[i].sender == v.user {
			return true
		}
	}
	return false
}

// append appends the record of a shadow message in the viewer's form: with its mark for
// moderators, without it for the sender, and as a placeholder for others.
func (v viewer) append(dst, record []byte) ([]byte, error) {
	switch {
	case v.moderates:
		return append(dst, record...), nil
	case v.sees(string(protocol.RecordSender(record))):
		return protocol.AppendUnmarked(dst, record)
	}
	return protocol.AppendWithheld(dst, record)
}

// revealShadows inserts the shadow messages that the viewer may see into records from the tail.
// shadows is ascending. Errors cannot occur, because the records were checked when they
// arrived.
func (v viewer) revealShadows(records []byte, shadows []shadow) []byte {
	if !v.seesAny(shadows) {
		return records
	}

	var out []byte
	_ = protocol.ForEachRecord(records, func(seq uint64, _ int64, record []byte) bool {
		for len(shadows) > 0 && shadows[0].seq < seq {
			shadows = shadows[1:]
		}
		if len(shadows) > 0 && shadows[0].seq == seq && v.sees(shadows[0].sender) {
			out, _ = v.append(out, shadows[0].record)
			return true
		}
		out = append(out, record...)
		return true
	})
	return out
}

// VisibleTo returns the part of a history page that a user may see; core returns pages
// with all shadow messages. Pages for moderators, and pages without shadow messages, are
// returned unchanged. Errors have the code protocol.Corrupt.
func VisibleTo(records []byte, user string, moderates bool) ([]byte, error) {
	if moderates {
		return records, nil
	}

	v := viewer{user: user}
	var out []byte
	var failed error
	at := 0 // records[:at] is handled: unchanged, or copied to out
	changed := false
	err := protocol.ForEachMarkedRecord(records, func(_ uint64, mark protocol.RecordMark, record []byte) bool {
		switch {
		case mark.Shadow:
			if !changed {
				out = append(make([]byte, 0, len(records)), records[:at]...)
				changed = true
			}
			out, failed = v.append(out, record)
		case changed:
			out = append(out, record...)
		}
		at += len(record)
		return failed == nil
	})

	switch {
	case err != nil:
		return nil, err
	case failed != nil:
		return nil, failed
	case !changed:
		return records, nil
	}
	return out, nil
}
