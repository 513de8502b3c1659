package protocol

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// maxMarks bounds consecutive combining marks. Written languages need up to four; more
// only overlap the neighbouring lines.
const maxMarks = 4

const (
	roomPunctuation = "-_.:~@+="
	// userPunctuation allows more characters, because identity providers use them in ids:
	// "auth0|…", mail addresses with an apostrophe, base64 and SPIFFE ids with "/",
	// DOMAIN\user, guests of Entra with "#EXT#", and "!" between the parts of a
	// persistent id of SAML.
	userPunctuation = roomPunctuation + `|'/\!#`
	// userBegins are the punctuation characters that a user id may begin with. They occur
	// in base64 from id generators, in telephone numbers and in Matrix ids.
	userBegins = "_-+@/"
	// processes is the prefix of the names of Barrage processes in the audit log (package
	// pki). User ids must not begin with it, so that no user can pass for a process.
	processes = "spiffe://barrage/"
)

// Canonical converts a room or user name to the one form that the server accepts (Unicode
// NFC). Clients call it before they send a name; the server never changes a name.
func Canonical(name string) string { return norm.NFC.String(name) }

// CanonicalRoom checks a room name: 1 to MaxRoomName bytes of UTF-8 in NFC. It consists
// of letters, digits and their marks in any script and of "-_.:~@+=", and begins with a
// letter or a digit. Each name has only one valid form, so two names mean the same room
// exactly if their bytes are equal. It returns name, or a BadRoom error that says what to
// change.
func CanonicalRoom(name string) (string, error) {
	if fault := checkName(name, MaxRoomName, roomPunctuation, ""); fault != "" {
		return "", Errorf(BadRoom, "a room name %s", fault)
	}
	return name, nil
}

// CheckUser checks a user id by the rules of CanonicalRoom, with these differences: the
// limit is MaxUser, any of |'/\!# is allowed too, and an id may begin with one of
// "_-+@/". Ids that begin with "spiffe://barrage/" are reserved for processes. An error
// is TokenInvalid, because user ids come from tokens.
func CheckUser(user string) error {
	if strings.HasPrefix(user, processes) {
		return Errorf(TokenInvalid, "a user id must not begin with %s, which is reserved for processes of Barrage", processes)
	}
	if fault := checkName(user, MaxUser, userPunctuation, userBegins); fault != "" {
		return Errorf(TokenInvalid, "a user id %s", fault)
	}
	return nil
}

// CheckName checks a display name: up to MaxName printable bytes of UTF-8, with single
// spaces between words only. It may be empty. An error is TokenInvalid. Names from tokens
// are not checked but cleaned: see CleanName.
func CheckName(name string) error {
	switch {
	case len(name) > MaxName:
		return Errorf(TokenInvalid, "a display name must have at most %d bytes", MaxName)
	case !utf8.ValidString(name):
		return Errorf(TokenInvalid, "a display name must be valid UTF-8")
	case strings.TrimSpace(name) != name || strings.Contains(name, "  "):
		return Errorf(TokenInvalid, "a display name must not begin or end with a space, or have two in a row")
	}

	marks := 0
	for _, r := range name {
		marks = countMarks(marks, r)
		if !unicode.IsPrint(r) && r != zeroWidthJoiner || marks > maxMarks {
			return Errorf(TokenInvalid, "a display name must be printable, with at most %d combining marks in a row", maxMarks)
		}
	}
	return nil
}

// zeroWidthJoiner joins the parts of an emoji.
const zeroWidthJoiner = '\u200d'

// lowerCaseBit turns an upper-case ASCII letter into the lower-case one.
const lowerCaseBit = 0x20

// CheckKey checks a publish key: 1 to MaxKey bytes of printable ASCII without
// the space. An error is BadKey.
func CheckKey[T string | []byte](key T) error {
	if len(key) == 0 || len(key) > MaxKey {
		return Errorf(BadKey, "a key must have 1 to %d bytes; make a new one (a UUID, say) for each message", MaxKey)
	}
	for i := range len(key) {
		if key[i] <= ' ' || key[i] > '~' {
			return Errorf(BadKey, "a key must be printable ASCII without spaces")
		}
	}
	return nil
}

// CheckKind checks a message kind: up to MaxKind ASCII letters, digits and
// "-_.:/". It may be empty, which is plain text. An error is BadArgument.
func CheckKind[T string | []byte](kind T) error {
	if len(kind) > MaxKind {
		return Errorf(BadArgument, "a kind must have at most %d bytes", MaxKind)
	}
	for i := range len(kind) {
		c := kind[i]
		letter := c|lowerCaseBit >= 'a' && c|lowerCaseBit <= 'z'
		if !letter && (c < '0' || c > '9') && strings.IndexByte("-_.:/", c) < 0 {
			return Errorf(BadArgument, `a kind must be made of ASCII letters, digits and "-_.:/"`)
		}
	}
	return nil
}

// checkName returns what is wrong with a name, or "". Its cost is bounded by limit,
// however long name is. begins are the characters that the name may begin with, besides
// letters and digits.
func checkName(name string, limit int, punctuation, begins string) string {
	switch {
	case name == "":
		return "must not be empty"
	case len(name) > limit:
		return fmt.Sprintf("must have at most %d bytes", limit)
	case !utf8.ValidString(name):
		return "must be valid UTF-8"
	}

	marks := 0
	for i, r := range name {
		alphanumeric := r < utf8.RuneSelf && (r|lowerCaseBit >= 'a' && r|lowerCaseBit <= 'z' || r >= '0' && r <= '9') ||
			r >= utf8.RuneSelf && isNameLetterOrDigit(r)
		marks = countMarks(marks, r)
		switch {
		case i == 0 && !alphanumeric && !strings.ContainsRune(begins, r):
			if begins != "" {
				return "must begin with a letter, a digit or one of " + begins
			}
			return "must begin with a letter or a digit"
		case marks > maxMarks:
			return "must not have more than 4 combining marks in a row"
		case !alphanumeric && !strings.ContainsRune(punctuation, r) && !isNameMark(r):
			return "may only contain letters, digits and " + punctuation
		}
	}

	if !norm.NFC.IsNormalString(name) {
		return "must be in Unicode normalisation form C; send " + norm.NFC.String(name)
	}
	return ""
}

// countMarks returns the number of consecutive combining marks up to and including r.
// before is that number for the previous character.
func countMarks(before int, r rune) int {
	if r >= utf8.RuneSelf && unicode.IsMark(r) {
		return before + 1
	}
	return 0
}

// MatchPattern reports whether pattern covers name: "*" stands for any run of
// characters, an empty one included, everything else for itself. Policies and
// permissions use it for rooms.
func MatchPattern(pattern, name string) bool {
	patternAt, nameAt := 0, 0
	star, runEnd := -1, 0 // the last star, and where its run currently ends
	for nameAt < len(name) {
		switch {
		case patternAt < len(pattern) && pattern[patternAt] == '*':
			star = patternAt
			runEnd = nameAt
			patternAt++
		case patternAt < len(pattern) && pattern[patternAt] == name[nameAt]:
			patternAt++
			nameAt++
		case star >= 0:
			// Backtrack: let the last star cover one more byte.
			runEnd++
			patternAt = star + 1
			nameAt = runEnd
		default:
			return false
		}
	}

	for patternAt < len(pattern) && pattern[patternAt] == '*' {
		patternAt++
	}
	return patternAt == len(pattern)
}
