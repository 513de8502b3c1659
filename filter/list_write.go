package filter

import (
	"slices"
	"strings"
)

// AppendList appends the canonical form of a list. ParseList reads the same entries back,
// but with other line numbers. Comments are lost.
func AppendList(dst []byte, l *List) []byte {
	dst = append(dst, "%list "+ListVersion+"\n%name "+l.Name+"\n"...)
	if l.Language != "" {
		dst = append(append(append(dst, "%language "...), l.Language...), '\n')
	}
	if l.License != "" {
		dst = append(append(append(dst, "%license "...), l.License...), '\n')
	}

	// base has the built-in options, to which each %default line is relative. fallback has those of the last such line.
	base := Entry{Severity: builtin.severity, Action: builtin.action, Language: l.Language}
	fallback := base
	for i := range l.Entries {
		e := &l.Entries[i]
		// Write a %default line only if the next entry has the same options too.
		changesOptions := !e.Allow && !sameOptions(e, &fallback)
		next := i + 1
		if changesOptions && next < len(l.Entries) && !l.Entries[next].Allow && sameOptions(e, &l.Entries[next]) {
			fallback = *e
			dst = append(dst, "%default"...)
			dst = appendOptions(dst, ' ', e, &base)
			dst = append(dst, '\n')
		}
		dst = append(appendEntry(dst, e, &fallback), '\n')
	}
	return dst
}

func sameOptions(a, b *Entry) bool {
	return a.Severity == b.Severity && a.Action == b.Action && a.Strict == b.Strict && a.Match == b.Match &&
		a.Language == b.Language && slices.Equal(a.Categories, b.Categories)
}

func appendEntry(dst []byte, e, fallback *Entry) []byte {
	if e.Allow {
		dst = append(dst, '!')
	}

	left, right := boundaries(e.Word)
	dst = appendEnd(dst, e.Left, left)
	for i := range len(e.Word) {
		if strings.IndexByte(marks, e.Word[i]) >= 0 {
			dst = append(dst, '\\')
		}
		dst = append(dst, e.Word[i])
	}
	dst = appendEnd(dst, e.Right, right)

	if e.Allow {
		bare := *fallback
		bare.Language, bare.Match = e.Language, e.Match // the only options of an allowed word
		e = &bare
	}
	return appendOptions(dst, '\t', e, fallback)
}

// appendEnd appends the mark for one end of a word, unless the default applies.
func appendEnd(dst []byte, boundary, byDefault bool) []byte {
	switch {
	case boundary == byDefault:
		return dst
	case boundary:
		return append(dst, '|')
	}
	return append(dst, '*')
}

// appendOptions appends the options of e that differ from fallback, with separator before
// the first one.
func appendOptions(dst []byte, separator byte, e, fallback *Entry) []byte {
	option := func(name, value string) {
		dst = append(dst, separator)
		dst = append(dst, name...)
		dst = append(dst, '=')
		dst = append(dst, value...)
		separator = ' '
	}

	if e.Severity != fallback.Severity {
		option("severity", string(rune('0'+e.Severity)))
	}
	if e.Action != fallback.Action {
		option("action", e.Action.String())
	}
	if !slices.Equal(e.Categories, fallback.Categories) {
		option("category", strings.Join(e.Categories, ","))
	}
	if e.Strict != fallback.Strict {
		option("strict", map[bool]string{true: "yes", false: "no"}[e.Strict])
	}
	if e.Match != fallback.Match {
		option("match", e.Match.String())
	}
	if e.Language != fallback.Language {
		option("language", e.Language)
	}
	return dst
}
