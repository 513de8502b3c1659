package rules

import (
	"time"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Values of a policy's filter field.
const (
	policyOff    = "off"
	policyReport = "report"
)

// A Finding is the strongest result that one or more sets have for a text.
type Finding struct {
	Action     filter.Action
	Severity   uint8
	Set        string
	Categories []string
	Rules      uint64 // version of the set
	Match      string // the part of the text that decided, if the message is reported to moderators
}

// An Outcome is the result of the rules for a message.
type Outcome struct {
	Finding // from the sets that are enforced
	// Reported is what the sets in report mode would have done; Pass if nothing.
	Reported Finding
	// Report is true if the room's policy only reports, and enforces nothing.
	Report bool

	sets     []*set // the sets that apply to the room
	severity uint8  // the policy's minimum severity: milder list entries are ignored
}

// Evaluate checks a text against the rules for a room. Any goroutine may call it at any
// time, and it allocates nothing for a text that passes. It does not check the data of a
// message, because only clients know its format; the hook can check that.
func (s *Enforcer) Evaluate(room string, policy *rpc.Policy, text []byte) (o Outcome) {
	o.Report = policy.GetFilter() == policyReport
	if s == nil || len(text) == 0 || policy.GetFilter() == policyOff {
		return o
	}

	active := s.inForce.Load()
	if len(active.sets) == 0 {
		return o
	}
	o.sets = active.covering(room)
	if len(o.sets) == 0 {
		return o
	}
	o.severity = uint8(min(policy.GetFilterSeverity(), filter.MaxSeverity+1))

	timed := s.evaluated.Add(1)%timeEveryNth == 0
	var began time.Time
	if timed {
		began = time.Now()
	}

	for _, set := range o.sets {
		finding := &o.Finding
		if o.Report || set.reports() {
			finding = &o.Reported
		}

		verdict := set.filter.Judge(text, o.severity)
		switch {
		case verdict.Action > finding.Action:
			entry := set.filter.Entry(verdict.Entry)
			*finding = Finding{Action: verdict.Action, Severity: verdict.Severity, Set: set.name, Categories: entry.Categories, Rules: set.version()}
			// Moderators are not told about enforced masks, so those need no second scan for the matching text.
			if verdict.Action != filter.Mask || finding == &o.Reported {
				finding.Match = set.match(text, verdict.Entry)
			}
		case finding.Action == filter.Pass: // no set has matched so far, and there is space for only one version: report the highest
			finding.Rules = max(finding.Rules, set.version())
		}
	}

	if timed {
		s.met.scan.Observe(time.Since(began).Seconds())
	}
	s.met.messages[o.Action].Inc()
	if o.Reported.Action != filter.Pass {
		s.met.reported[o.Reported.Action].Inc()
	}
	return o
}

// maxMatch bounds Finding.Match, in bytes.
const maxMatch = 128

// match returns the part of a text that a list entry has matched. If an overlapping match hides it from Scan, it
// returns the entry's own word instead.
func (r *set) match(text []byte, entry uint32) string {
	for _, span := range r.filter.Scan(nil, text) {
		if span.Entry == entry {
			return TruncateText(string(text[span.Start:span.End]), maxMatch)
		}
	}
	return TruncateText(r.filter.Entry(entry).Word, maxMatch)
}

// MaskName returns a display name with asterisks for the words that the room's rules would mask or stop in a message.
func (s *Enforcer) MaskName(room string, policy *rpc.Policy, name string) string {
	if s == nil || name == "" || policy.GetFilter() == policyOff || policy.GetFilter() == policyReport {
		return name
	}
	active := s.inForce.Load()
	if len(active.sets) == 0 {
		return name
	}

	var buffer [protocol.MaxName]byte
	text := append(buffer[:0], name...)
	o := Outcome{sets: active.covering(room), severity: uint8(min(policy.GetFilterSeverity(), filter.MaxSeverity+1))}
	for _, set := range o.sets {
		if !set.reports() && set.filter.Judge(text, o.severity).Action >= filter.Mask {
			return string(o.AppendMasked(nil, text))
		}
	}
	return name
}

// AppendMasked appends text, with asterisks in place of the parts that the enforced sets
// mask. text is the evaluated text, or a replacement from the hook for the same room.
func (o *Outcome) AppendMasked(dst, text []byte) []byte {
	dst, _ = o.AppendMaskedExcept(dst, text, filter.Pass)
	return dst
}

// AppendMaskedExcept appends the masked text to dst, but leaves the matches with one action unmasked, such as Hold for
// an approved message. It also returns the strongest action that it has masked, or Pass.
func (o *Outcome) AppendMaskedExcept(dst, text []byte, except filter.Action) (_ []byte, strongest filter.Action) {
	start := len(dst)
	noSetApplied := true
	var maskedBySet []byte
	for _, set := range o.sets {
		if o.Report || set.reports() {
			continue
		}
		if noSetApplied {
			dst, strongest = set.filter.AppendMaskedExcept(dst, text, o.severity, except)
			noSetApplied = false
			continue
		}

		// Each set masks the original text. The asterisks of another set could split
		// words, or form new ones.
		var action filter.Action
		maskedBySet, action = set.filter.AppendMaskedExcept(maskedBySet[:0], text, o.severity, except)
		strongest = max(strongest, action)
		dst = append(dst[:start], merge(dst[start:], maskedBySet)...)
	}

	if noSetApplied {
		return append(dst, text...), filter.Pass
	}
	return dst, strongest
}

// merge masks every rune that a or b masks. Both are masked forms of one text.
// For example, "**c d" and "abc *" give "**c *".
func merge(a, b []byte) []byte {
	out := make([]byte, 0, min(len(a), len(b)))
	for len(a) > 0 && len(b) > 0 {
		_, n := utf8.DecodeRune(a)
		_, m := utf8.DecodeRune(b)
		if a[0] == '*' || b[0] == '*' {
			out = append(out, '*')
		} else {
			out = append(out, a[:n]...)
		}
		a, b = a[n:], b[m:]
	}
	return out
}
