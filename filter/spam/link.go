package spam

import (
	"bytes"
	"strings"
	"unicode/utf8"
)

// topLevels are the top-level domains that make a link without a scheme, "www." or a path. Those that often
// follow a missing space or end a file's name are left out: so, to, it, is, in, no, md, py, sh, zip.
var topLevels = func() map[string]bool {
	set := map[string]bool{}
	for name := range strings.FieldsSeq(`com net org edu gov info biz io gg tv co me ly xyz app dev ai cc ws fm
		top site online shop store club live link vip pro fun icu cfd sbs buzz click cloud tech space website bet casino xxx mobi asia
		ru su ua kz cn hk tw jp kr vn th ph sg ir tr uk eu fr nl ch cz se dk fi hu ro pt gr br mx ar cl ca au nz za ng de pl tk ml ga cf gq pw`) {
		set[name] = true
	}
	return set
}()

// A link is the bytes from start to end of a text.
type link struct {
	start, end int
	allowed    bool
}

func (l link) found() bool { return l.end > 0 }

// excessLink returns the first link that is above the rule's limit, or nil.
func (u *rule) excessLink(text []byte) []byte {
	n := 0
	for l := nextLink(text, 0, u.allow); l.found(); l = nextLink(text, l.end, u.allow) {
		if !l.allowed {
			n++
			if n > u.limit {
				return text[l.start:l.end]
			}
		}
	}
	return nil
}

// What plain returns for characters beyond ASCII.
const (
	ignored   = 0    // invisible: browsers drop it from a host
	foreign   = 0x80 // a letter that can be in a host, but in no allowed one
	ideograph = 0x81 // ends a host, because such scripts put no space after it
)

// plain returns the character at an offset as a browser reads it in a host, and its size. The end of the text is a space.
func plain(text []byte, at int) (byte, int) {
	if at >= len(text) {
		return ' ', 0
	}

	r, size := rune(text[at]), 1
	if r >= utf8.RuneSelf {
		r, size = utf8.DecodeRune(text[at:])
		switch {
		case isDot(r):
			return '.', size
		case r >= '！' && r <= '～' && r != '，':
			r -= '！' - '!'
		default:
			switch c := classes().of(r); {
			case c == classHidden:
				return ignored, size
			case c == classIdeograph:
				return ideograph, size
			case c.inWord() || c == classMark:
				return foreign, size
			}
			return ' ', size
		}
	}

	if r >= 'A' && r <= 'Z' {
		r += 'a' - 'A'
	}
	return byte(r), size
}

func inLabel(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c == '-' || c == '_' || c == foreign
}

// nextLink returns the first link from an offset on, such as "https://example.org/a" or "example.com".
func nextLink(text []byte, at int, allow []string) link {
	var buffer [128]byte
	for at < len(text) {
		start := at
		if c, size := plain(text, at); !inLabel(c) {
			at += size
			continue
		}

		host, end := readHost(buffer[:0], text, at)
		after, hasScheme := skipSlashes(text, end)
		if hasScheme {
			host, end = readHost(buffer[:0], text, after)
		}

		next, _ := plain(text, end)
		// After a scheme, a host may also begin with an ideograph, an IPv6 bracket or a percent escape. readHost reads none of these.
		hasHost := len(host) > 0 || next == ideograph || next == '[' || next == '%'
		if hasScheme && hasHost || !hasScheme && isHost(host, next == '/') {
			end, isRealHost := readRest(text, end, hasScheme)
			return link{start, end, isRealHost && allows(allow, host)}
		}
		at = end
	}
	return link{}
}

// readHost appends the labels at an offset with the dots between them, and returns where they end.
func readHost(host, text []byte, at int) ([]byte, int) {
	end := at
	dot := false // a dot was read; it belongs to the host only if a label follows
	for {
		c, size := plain(text, at)
		at += size
		switch {
		case c == ignored:
		case c == '.' && !dot && len(host) > 0:
			dot = true
		case !inLabel(c):
			return bytes.TrimRight(host, "-_"), end
		case dot:
			host = append(host, '.', c)
			end = at
			dot = false
		default:
			host = append(host, c)
			end = at
		}
	}
}

// skipSlashes reports whether "://" begins at the given offset. If so, it returns the offset after the last slash.
func skipSlashes(text []byte, at int) (int, bool) {
	for matched := 0; ; {
		c, size := plain(text, at)
		switch {
		case c == ignored:
		case matched == 0 && c == ':', matched > 0 && c == '/':
			matched++
		default:
			return at, matched >= len("://")
		}
		at += size
	}
}

// readRest returns the end of the link whose host ends at an offset. isRealHost is false if a browser would go to
// another host, as for example.com@evil.io.
func readRest(text []byte, at int, hasScheme bool) (end int, isRealHost bool) {
	// The offset at is the read position. end lags behind it, so that punctuation after the host is not part of the link.
	end, isRealHost = at, true
	wordStart := at // where the last run of letters begins, which may turn out to be the scheme of another link
	inPath := false // a '/', '?' or '#' has been read, so nothing that follows can change the host
	for {
		c, size := plain(text, at)
		switch {
		case c == ignored:
		case c <= ' ' || c == '"' || c == '<' || c == '>':
			return end, isRealHost
		case c == ideograph:
			// An ideograph ends the link, but a browser would read on in "https://example.com中.evil.io".
			return end, isRealHost && (inPath || !hasScheme || !hostGoesOn(text, at))
		case c == ':' && wordStart < at:
			// The letters before "://" are the scheme of the next link.
			if _, another := skipSlashes(text, at); another {
				return min(end, wordStart), isRealHost
			}
		case !inPath && (c == '@' || c == '%'):
			// An '@' turns what came before into a user name, and a percent escape extends the host.
			isRealHost = false
		case c == '/' || c == '?' || c == '#':
			inPath = true
		case !inPath && !hasScheme && isRealHost && c != ':' && (c < '0' || c > '9'):
			// Without a scheme, only a port or a path continues the link.
			return end, isRealHost
		}

		at += size
		// Extend the link over this character, unless it may be punctuation after the host.
		if inPath || !isRealHost || inLabel(c) {
			end = at
		}
		if c < 'a' || c > 'z' {
			wordStart = at
		}
		// A comma after the host separates links in a list, unless the host continues, as in "https://example.com,@evil.io".
		if !inPath && isRealHost && c == ',' {
			return end, !hostGoesOn(text, at)
		}
	}
}

// hostGoesOn reports whether an @ or a dot, and then a label, follow before the next space or slash.
func hostGoesOn(text []byte, at int) bool {
	for last := byte(0); ; {
		c, size := plain(text, at)
		switch {
		case c == ' ' || c == '/':
			return false
		case inLabel(c) && (last == '@' || last == '.'):
			return true
		case text[at] != c: // a character beyond ASCII, such as the Chinese full stop, does not continue the host
			c = 0
		}
		last = c
		at += size
	}
}

// isHost reports whether labels without a scheme are the host of a link.
func isHost(host []byte, hasPath bool) bool {
	first, rest, dotted := bytes.Cut(host, []byte("."))
	if !dotted {
		return false
	}

	labels := 1
	numbers := 0 // labels before the last one that may be part of an IPv4 address
	label := first
	for more := true; more; labels++ {
		if isOctet(label) {
			numbers++
		}
		label, rest, more = bytes.Cut(rest, []byte("."))
		if topLevels[string(label)] {
			return true
		}
	}

	// label is now the last label. Any two letters are taken for a country's domain if a path follows.
	country := len(label) == 2 && label[0] >= 'a' && label[0] <= 'z' && label[1] >= 'a' && label[1] <= 'z'
	startsWithWWW := labels > 2 && string(first) == "www"
	isIPv4 := labels == 4 && numbers == 3 && isOctet(label)
	return hasPath && country || startsWithWWW || isIPv4
}

func isOctet(label []byte) bool {
	return len(bytes.Trim(label, "0123456789")) == 0 && (len(label) < 3 || len(label) == 3 && string(label) <= "255")
}

// allows reports whether a host is one of the allowed names, or a subdomain of one.
func allows(allow []string, host []byte) bool {
	for _, name := range allow {
		if n := len(host) - len(name); n >= 0 && string(host[n:]) == name && (n == 0 || host[n-1] == '.') {
			return true
		}
	}
	return false
}
