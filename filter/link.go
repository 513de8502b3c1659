package filter

import (
	"bytes"
	"strings"
)

// The path of a link often has random letters, and masking them breaks the link. So within a
// link, a Normal or Exact entry matches only inside one label of the host name. Entries that
// contain a dot or a slash, such as the address of a site, match anywhere in a link.

// mayHaveLink is a quick test that rules out most texts without a link.
func mayHaveLink(text []byte) bool {
	return bytes.IndexByte(text, '/') >= 0 || bytes.Contains(text, []byte("www."))
}

// A link is three byte offsets in a text. Its path, which may be empty, includes the query.
type link struct{ start, path, end int32 }

// outsideLinks removes the spans that do not count because they are in a link, in place.
func (r *rules) outsideLinks(spans []Span, text []byte) []Span {
	sortSpans(spans)
	kept := spans[:0]
	l := nextLink(text, 0)
	for _, s := range spans {
		for l.end <= s.Start {
			l = nextLink(text, int(l.end))
		}

		m := &r.meta[s.Entry]
		inLink := s.Start >= l.start && s.End <= l.end
		outsideHostLabel := inLink && (s.End > l.path || bytes.ContainsAny(text[s.Start:s.End], "./"))
		// metaChecked marks the Normal and Exact entries.
		ignored := outsideHostLabel && m.flags&metaChecked != 0 && !strings.ContainsAny(r.word(s.Entry), "./")
		if !ignored {
			kept = append(kept, s)
		}
	}
	return kept
}

// nextLink returns the first link from a byte offset on, or an empty one at the end of the
// text. A link is a host name that begins with "www.", follows "://", or has a path.
func nextLink(text []byte, at int) link {
	for at < len(text) {
		start := at
		dot := -1 // the last dot of the host
		for ; at < len(text) && (wordByte(text[at]) || text[at] == '.'); at++ {
			if text[at] == '.' {
				dot = at
			}
		}

		host := text[start:at]
		path := at
		hasTopLevel := dot > start && text[dot-1] != '.' && topLevel(text[dot+1:at])
		hasLinkPrefix := dot > start && (bytes.HasSuffix(text[:start], []byte("://")) || bytes.HasPrefix(host, []byte("www.")))
		if hasLinkPrefix || hasTopLevel && at < len(text) && text[at] == '/' {
			// The rest of the link is printable ASCII.
			if at < len(text) && strings.IndexByte("/?#:", text[at]) >= 0 {
				for at < len(text) && text[at] > ' ' && text[at] < 0x7f {
					at++
				}
			}
			return link{int32(start), int32(path), int32(at)}
		}
		at++
	}

	end := int32(len(text))
	return link{end, end, end}
}

// topLevel reports whether a label may be a top-level domain in a link without a scheme. Most
// of those have two or three letters; "stop.this/that" is no link.
func topLevel(label []byte) bool {
	return (len(label) == 2 || len(label) == 3) && !bytes.ContainsFunc(label, func(r rune) bool { return r < 'a' || r > 'z' })
}
