package filter

import (
	"fmt"
	"slices"
)

// Action is what happens to a message with a match. Actions are in ascending order of
// strength; if several apply, the strongest counts.
type Action uint8

const (
	Pass   Action = iota
	Flag          // delivered; moderators see it in the moderation feed
	Mask          // delivered with asterisks in place of the match
	Shadow        // committed, but only the sender and moderators receive it
	Hold          // not delivered until a moderator approves it
	Block         // refused
)

var actions = [...]string{"pass", "flag", "mask", "shadow", "hold", "block"}

func (a Action) String() string {
	if int(a) < len(actions) {
		return actions[a]
	}
	return fmt.Sprintf("action(%d)", uint8(a))
}

// ParseAction reads the name of an action.
func ParseAction(name string) (Action, error) {
	if i := slices.Index(actions[:], name); i >= 0 {
		return Action(i), nil
	}
	return Pass, fmt.Errorf("unknown action %.40q: use one of %v", name, actions)
}

// Match says which spellings of an entry's word count as the word. Bundles store
// the numbers.
type Match uint8

const (
	// Normal finds disguised spellings, except those that also occur in ordinary writing.
	Normal Match = iota
	// Exact finds the word only as it is written, in upper or lower case.
	Exact
	// Loose finds all disguised spellings, and so also some innocent words.
	Loose
	// Legacy is how releases 0.1 and 0.2 match every entry: like Loose, but an Arabic word
	// is not found with a prefix, or with ه for ة.
	Legacy
)

var matches = [...]string{"normal", "exact", "loose", "legacy"}

func (m Match) String() string {
	if int(m) < len(matches) {
		return matches[m]
	}
	return fmt.Sprintf("match(%d)", uint8(m))
}

// Severities of an entry.
const (
	MinSeverity = 1
	MaxSeverity = 4
)

// Entry is one word or phrase of a list.
type Entry struct {
	Word       string
	Language   string // BCP 47, such as zh or en; selects the alphabet; may be empty
	Severity   uint8  // MinSeverity to MaxSeverity; 0 if Allow is set
	Categories []string
	Action     Action // Flag to Block; Pass if Allow is set
	// Left and Right say that a match must begin at the start, or end at the end, of a
	// word.
	Left, Right bool
	// Allow makes the entry an exception: a match that lies inside a match of
	// this entry does not count.
	Allow bool
	// Strict also searches for the entry by its sound (pinyin). Such a match only flags
	// the message.
	Strict bool
	Match  Match
	Line   int // line in the source of its list, from 1; 0: unknown
	// IgnoreAlphabet matches as releases up to 0.3 do, and is set for their bundles: a letter
	// with a mark counts as the bare letter, l always counts as i, and a match may span
	// Korean words or lie inside a word that is spelled out with spaces.
	IgnoreAlphabet bool
}

// NewEntry returns the entry for a word in which no character has a special meaning. Its ends have the
// boundaries that a list gives them by default.
func NewEntry(word string, action Action) Entry {
	left, right := boundaries(word)
	return Entry{Word: word, Severity: MaxSeverity, Action: action, Left: left, Right: right}
}

// List contains the entries of one source, in their order.
type List struct {
	Name     string
	Language string
	License  string
	Entries  []Entry
}

// Limits of rules.
const (
	// MaxWordRunes is the maximum length of a word after folding. It limits the work at
	// each place of a text.
	MaxWordRunes = 64
	// MaxWordBytes is the maximum length of a word as written.
	MaxWordBytes = 512
	// MaxEntries is the maximum for one compiled filter, which then takes about 250 MB.
	MaxEntries = 1_000_000
	// MaxSource is the maximum size of a list's source, in bytes.
	MaxSource = 64 << 20
	// MaxCategories is the maximum number of categories of an entry. A category has 1 to
	// MaxCategory characters: letters, digits and "-_".
	MaxCategories = 8
	MaxCategory   = 32
	// MaxGap is how many symbols may be between two letters of a word in a text.
	MaxGap = 3
)
