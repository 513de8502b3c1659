package rooms

import (
	"encoding/json"
	"time"

	"github.com/barrage-im/barrage/edge-node/limit"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/edge-node/rules"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits of a moderation feed.
const (
	// itemRate and itemBurst bound the items that one moderation feed receives about
	// messages that need no decision: blocked ones, and reports of rules in report mode. A
	// user who floods a room must not flood its moderators.
	itemRate  = 1 // items per second
	itemBurst = 20
	// minText is the length, in bytes, below which a text is not truncated.
	minText = 64
)

// Kinds of items in a moderation feed, in addition to protocol.KindHeld.
const (
	kindFlagged  = "flagged"
	kindShadowed = "shadowed"
	kindBlocked  = "blocked"
	kindReported = "reported" // rules in report mode matched; nothing was done
)

// A moderationItem is the data of an item in a moderation feed: what happened to a
// message, and the parts of the message other than its text.
type moderationItem struct {
	Room       string   `json:"room"`
	Key        string   `json:"key"`
	Kind       string   `json:"kind,omitempty"`
	ReplyTo    uint64   `json:"reply_to,omitempty"` // a seq of the room, and not of its feed
	Action     string   `json:"action"`
	Severity   uint8    `json:"severity,omitempty"`
	Categories []string `json:"categories,omitempty"`
	Set        string   `json:"set"`
	Rules      uint64   `json:"rules,omitempty"`
	Reason     string   `json:"reason,omitempty"`
	Rule       string   `json:"rule,omitempty"`  // the spam rule, if one decided
	Match      string   `json:"match,omitempty"` // the part of the text that matched
	Item       uint64   `json:"item,omitempty"`  // id in the review queue
	Data       []byte   `json:"data,omitempty"`
	Truncated  bool     `json:"cut,omitempty"` // the text, the reason or the data was shortened or left out
}

// A moderationFeed reports messages to moderators, in the room mod:NAME. It is the
// upstream.Owner of items whose outcome no publish waits for.
type moderationFeed struct {
	core     *upstream.Client
	policies *policies
	met      *metrics
	timeout  time.Duration // of an item
	rates    *limit.Table
}

// item returns a message's item for the moderation feed, or nil if moderators need not see it. It reports the action
// that was taken or, if there was none, what rules in report mode would have done. reviewID is the id of a held
// message in the review queue, or 0.
func (f *moderationFeed) item(room string, m *upstream.Message, v *verdict, reviewID uint64) *upstream.Message {
	var kind string
	finding := &v.Finding
	switch v.Action {
	case filter.Flag:
		kind = kindFlagged
	case filter.Shadow:
		kind = kindShadowed
	case filter.Hold:
		kind = protocol.KindHeld
	case filter.Block:
		kind = kindBlocked
	case filter.Pass, filter.Mask: // every member sees the same text, so only reports count
		if v.Reported.Action == filter.Pass {
			return nil
		}
		kind = kindReported
		finding = &v.Reported
	}

	if kind == kindBlocked || kind == kindReported {
		if ok, _ := f.rates.Allow(room, time.Now()); !ok {
			f.met.itemsDropped.WithLabelValues("flood").Inc()
			return nil
		}
	}

	details := &moderationItem{
		Room: room, Key: string(m.Key), Kind: string(m.Kind), Action: finding.Action.String(), Severity: finding.Severity,
		Categories: finding.Categories, Set: finding.Set, Rules: finding.Rules, Reason: v.reason, Data: m.Data,
		Rule: v.rule(), Match: finding.Match, Item: reviewID, ReplyTo: m.ReplyTo,
	}
	text, data := details.fit(string(m.Text), f.size(room))

	// The item has the message's key, so that a retry by the sender does not add a second
	// item.
	return &upstream.Message{User: m.User, Name: m.Name, Key: []byte(details.Key), Kind: []byte(kind), Text: []byte(text), Data: data, Facts: m.Facts}
}

// size returns the largest message that a room's moderation feed accepts, in bytes.
func (f *moderationFeed) size(room string) int {
	return int(f.policies.of(protocol.FeedRoom(room)).GetMessageBytes())
}

// fit returns the text and the item's JSON, shortened to limit bytes together. It first drops the message's data,
// because people cannot read it. It drops the reason only if the text would otherwise fall below minText. Then it
// truncates the text.
func (n *moderationItem) fit(text string, limit int) (_ string, data []byte) {
	// encode updates data, and returns the number of bytes above the limit.
	encode := func() int {
		data, _ = json.Marshal(n) // strings and numbers always encode
		return len(text) + len(data) - limit
	}

	excess := encode()
	if excess > 0 && len(n.Data) > 0 {
		n.Data = nil
		n.Truncated = true
		excess = encode()
	}

	if excess > 0 && len(text)-excess < minText && n.Reason != "" {
		n.Reason = ""
		n.Truncated = true
		excess = encode()
	}

	if excess > 0 {
		n.Truncated = true
		excess = encode() // the flag Truncated takes space too
		text = rules.TruncateText(text, max(len(text)-excess, min(minText, len(text))))
	}
	return text, data
}

// report writes an item to a room's moderation feed, without waiting for the outcome.
func (f *moderationFeed) report(room string, item *upstream.Message) {
	if item == nil {
		return
	}

	out := upstream.Publish{
		Room: protocol.FeedRoom(room), Deadline: time.Now().Add(f.timeout), Owner: f, Class: overload.Chat,
	}
	if err := f.core.Publish(out, item); err != nil {
		f.lost(err.Code)
		return
	}
	f.met.items.WithLabelValues(string(item.Kind)).Inc()
}

// OnResult implements upstream.Owner.
func (f *moderationFeed) OnResult(_ *upstream.Publish, r *rpc.Result) {
	if code := protocol.Code(r.GetCode()); code != protocol.OK && code != protocol.KeyConflict { // a conflict means that it is stored already
		f.lost(code)
	}
}

// Flush implements upstream.Owner.
func (f *moderationFeed) Flush() {}

func (f *moderationFeed) lost(code protocol.Code) {
	f.met.itemsDropped.WithLabelValues(code.Name()).Inc()
}
