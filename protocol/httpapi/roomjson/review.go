package roomjson

import "github.com/barrage-im/barrage/protocol/wire"

// ReviewItem is a wire.ReviewItem.
type ReviewItem struct {
	ID             uint64   `json:"id"`
	State          string   `json:"state" enum:"review_state"`
	Source         string   `json:"source" enum:"review_source" doc:"held: the filter keeps the message back; report: it is in the room, and members have reported it"`
	TimeMS         int64    `json:"time_ms" doc:"when it entered the queue"`
	Message        *Message `json:"message,omitempty"`
	Rule           string   `json:"rule,omitempty" doc:"held: the spam rule, the set of word lists, words for the room's own, or hook"`
	Match          string   `json:"match,omitempty" doc:"held: the part of the text that matched"`
	Categories     []string `json:"categories,omitempty"`
	Reason         string   `json:"reason,omitempty" doc:"of the external check, or of the first report"`
	Reporters      []string `json:"reporters,omitempty" doc:"the first users who reported it"`
	DecidedBy      string   `json:"decided_by,omitempty"`
	DecidedMS      int64    `json:"decided_ms,omitempty"`
	DecisionReason string   `json:"decision_reason,omitempty"`
}

// ReviewItemOf converts an item; nil gives nil.
func ReviewItemOf(i *wire.ReviewItem) *ReviewItem {
	if i == nil {
		return nil
	}
	return &ReviewItem{
		ID:             i.GetId(),
		State:          i.GetState(),
		Source:         i.GetSource(),
		TimeMS:         i.GetTimeMs(),
		Message:        MessageOf(i.GetMessage()),
		Rule:           i.GetRule(),
		Match:          i.GetMatch(),
		Categories:     i.GetCategories(),
		Reason:         i.GetReason(),
		Reporters:      i.GetReporters(),
		DecidedBy:      i.GetDecidedBy(),
		DecidedMS:      i.GetDecidedMs(),
		DecisionReason: i.GetDecisionReason(),
	}
}

// ReviewPage is a wire.ReviewPage.
type ReviewPage struct {
	Room    string        `json:"room"`
	Items   []*ReviewItem `json:"items"`
	Cursor  string        `json:"cursor,omitempty" doc:"there are more: pass this cursor to get them"`
	Waiting uint32        `json:"waiting" doc:"items that wait in the whole queue"`
}

// ReviewPageOf converts a page.
func ReviewPageOf(p *wire.ReviewPage) *ReviewPage {
	out := &ReviewPage{Room: p.GetRoom(), Items: []*ReviewItem{}, Cursor: p.GetCursor(), Waiting: p.GetWaiting()}
	for _, item := range p.GetItems() {
		out.Items = append(out.Items, ReviewItemOf(item))
	}
	return out
}
