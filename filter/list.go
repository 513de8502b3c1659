package filter

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ListVersion is the version of the list format that ParseList reads and
// AppendList writes.
const ListVersion = "1"

// MaxLicense is the maximum length of a list's %license text, in bytes.
const MaxLicense = 256

// ParseList reads a list. The list's name is the one in its %name line, or else name. The
// result has every valid entry, each word once. Do not use it if one of the problems is
// fatal.
//
// This list has a word with options after a tab, a word that may have any ending, and an exception:
//
//	%list 1
//	%language en
//	idiot	severity=3 action=block
//	scam*
//	!scampi
//
// The words share the memory of one copy of the source.
func ParseList(name string, source []byte) (*List, []Problem) {
	p := &listParser{
		list:        &List{Name: name},
		base:        builtin,
		defaults:    builtin,
		optionCache: map[string]lineOptions{},
	}
	if len(source) > MaxSource {
		p.fatal("the list has %d bytes, and at most %d are allowed: split it", len(source), MaxSource)
		return p.list, p.problems.all()
	}

	source = bytes.TrimPrefix(source, []byte("\ufeff"))
	p.entryIndex = make(map[string]int32, min(bytes.Count(source, []byte("\n"))+1, MaxEntries))
	for text := string(source); text != "" && !p.stop; {
		var line string
		line, text, _ = strings.Cut(text, "\n")
		p.line++
		p.parseLine(strings.TrimSuffix(line, "\r"))
	}

	p.line = 0
	p.finish()
	return p.list, p.problems.all()
}

type listParser struct {
	list           *List
	line           int // current line; 0: the problem is about the whole list
	stop           bool
	directiveLines map[string]int         // line of each directive that may occur only once
	began          bool                   // a directive or an entry was read
	defaulted      bool                   // a %default line was read
	base           lineOptions            // the built-in options, with the list's %match applied
	defaults       lineOptions            // base, with the last %default line applied
	optionCache    map[string]lineOptions // parsed options by their text
	entryIndex     map[string]int32       // the index in list.Entries for each key that duplicateKey returns
	problems       problems
}

func (p *listParser) fatal(format string, args ...any) {
	p.problems.add(p.line, true, format, args...)
}

func (p *listParser) warn(format string, args ...any) {
	p.problems.add(p.line, false, format, args...)
}

func (p *listParser) parseLine(line string) {
	if bad, ok := unprintable(line); ok {
		p.fatal("%s", bad)
		return
	}

	trimmed := strings.TrimLeft(line, " \t")
	if trimmed == "" || trimmed[0] == '#' {
		return
	}

	directive := trimmed[0] == '%'
	if !p.began {
		p.began = true
		if !directive || !strings.HasPrefix(trimmed, "%list") {
			p.fatal("the list must begin with the line \"%%list %s\"", ListVersion)
		}
	}

	if directive {
		p.parseDirective(trimmed)
		return
	}
	p.parseEntry(line)
}

// unprintable reports characters that a line must not contain. Tabs are allowed here; the
// parsers of words and options check them.
func unprintable(line string) (string, bool) {
	ascii := true
	for i := range len(line) {
		c := line[i]
		if c < ' ' && c != '\t' || c == 0x7f {
			return fmt.Sprintf("control character %U", c), true
		}
		ascii = ascii && c < utf8.RuneSelf
	}
	if ascii {
		return "", false
	}

	for i, r := range line {
		if r == utf8.RuneError {
			if _, size := utf8.DecodeRuneInString(line[i:]); size == 1 {
				return fmt.Sprintf("byte %d of the line is not UTF-8: save the list as UTF-8", i+1), true
			}
		}
		// An editor shows a line or paragraph separator as a line break, so one entry
		// would look like two.
		if r >= 0x80 && r <= 0x9f || r == '\u2028' || r == '\u2029' {
			return fmt.Sprintf("control character %U", r), true
		}
	}
	return "", false
}

func (p *listParser) parseEntry(line string) {
	text, options, hasOptions := strings.Cut(line, "\t")
	w, problem := parseWord(text)
	switch {
	case problem != "":
		p.fatal("%s", problem)
		return
	case w.trimmed:
		p.warn("spaces before or after %.40q are ignored", w.text)
	case w.comment:
		p.warn("%.60q is read as one phrase: to add a comment after a word, put a tab before the #", w.text)
	}
	if r, ok := bidiControl(w.text); ok {
		p.warn("%.40q has %U, which changes the text direction: editors show the word differently from how it is read", w.text, r)
	}

	o := p.defaults
	if hasOptions {
		o, problem = p.parseOptions(options)
		if problem != "" {
			p.fatal("%s", problem)
			return
		}
	}

	e := Entry{Word: w.text, Language: p.list.Language, Left: w.left, Right: w.right, Allow: w.allow, Match: o.match, Line: p.line}
	if o.language != nil {
		e.Language = *o.language
	}
	if e.Allow {
		if o.hasVerdictOption {
			p.fatal("%.40q is an allowed word: the only options that it can have are language and match", e.Word)
			return
		}
	} else {
		e.Severity = o.severity
		e.Action = o.action
		e.Categories = o.categories
		e.Strict = o.strict
	}
	p.addEntry(e)
}

// bidiControl finds a character that changes the text direction, so that a word looks
// like another one.
func bidiControl(text string) (rune, bool) {
	i := strings.IndexFunc(text, func(r rune) bool { return r > 0x600 && unicode.Is(unicode.Bidi_Control, r) })
	if i < 0 {
		return 0, false
	}
	r, _ := utf8.DecodeRuneInString(text[i:])
	return r, true
}

func (p *listParser) addEntry(e Entry) {
	key := duplicateKey(e.Word)
	if at, ok := p.entryIndex[key]; ok {
		other := &p.list.Entries[at]
		if difference := contradiction(other, &e); difference != "" {
			p.fatal("%.40q contradicts line %d: %s; keep one of the two", e.Word, other.Line, difference)
		} else {
			p.warn("%.40q is already on line %d", e.Word, other.Line)
		}
		return
	}

	if len(p.list.Entries) == MaxEntries {
		p.fatal("more than %d entries: split the list into several sets", MaxEntries)
		p.stop = true
		return
	}

	p.entryIndex[key] = int32(len(p.list.Entries))
	p.list.Entries = append(p.list.Entries, e)
}

func (p *listParser) finish() {
	if !p.began {
		p.fatal("the list is empty: it must begin with the line \"%%list %s\"", ListVersion)
	} else if len(p.list.Entries) == 0 && len(p.problems.fatal) == 0 {
		p.warn("the list has no entries")
	}
	if err := CheckName(p.list.Name); err != nil {
		p.fatal("name of the list: %v; give it one with a line %%name", err)
	}
}
