package protocol

import (
	"google.golang.org/protobuf/encoding/protowire"
)

// The sender attributes of a message are the fields that the edge sets from the sender's token: back_end and
// profile, fields 14 and 15 of barrage.v1.Message. A stored record has them between its moderation mark
// and its body. They are not part of the body, because a retry with a new token is still the same message.
const (
	backEndTag = 14 << 3
	profileTag = 15<<3 | 2
)

// AppendFacts appends a message's sender attributes. profile is an encoded barrage.v1.Profile, or empty.
func AppendFacts(dst []byte, backEnd bool, profile []byte) []byte {
	if backEnd {
		dst = append(dst, backEndTag, 1)
	}
	return appendField(dst, profileTag, profile)
}

// ValidFacts reports whether attributes are sender attributes in the form that AppendFacts gives them.
func ValidFacts(attributes []byte) bool {
	backEnd, profile, rest, ok := consumeSenderAttributes(attributes)
	// The conversion to JSON serves only to validate the profile.
	_, valid := appendProfileJSON(make([]byte, 0, 512), profile)
	return ok && valid && len(rest) == 0 && len(profile) <= MaxProfile && (backEnd || len(profile) > 0)
}

// consumeSenderAttributes splits the sender attributes from the body. b is a message after its mark.
func consumeSenderAttributes(b []byte) (backEnd bool, profile, body []byte, ok bool) {
	backEnd, b = consumeFlag(b, backEndTag)
	if len(b) > 0 && b[0] == profileTag {
		profile, b, ok = consumeText(b)
		if !ok {
			return false, nil, b, false
		}
	}
	return backEnd, profile, b, true
}

// appendSenderAttributesJSON appends the members for the sender attributes with which b begins, each after a comma.
func appendSenderAttributesJSON(dst, b []byte) ([]byte, bool) {
	backEnd, profile, _, ok := consumeSenderAttributes(b)
	if backEnd {
		dst = append(dst, `,"back_end":true`...)
	}
	if !ok || len(profile) == 0 {
		return dst, ok
	}
	return appendProfileJSON(append(dst, `,"profile":`...), profile)
}

// appendProfileJSON converts an encoded profile. Its fields must be in the order of the schema.
// The result is like {"badges":["gold"],"color":"#1e90ff"}.
func appendProfileJSON(dst, profile []byte) ([]byte, bool) {
	dst = append(dst, '{')
	// These are the fields 1, 2 and 3 of a Profile.
	for index, name := range [...]string{`"badges":[`, `"color":`, `"avatar":`} {
		tag := byte(protowire.EncodeTag(protowire.Number(index+1), protowire.BytesType))
		repeated := index == 0 // only badges is a list
		values := 0
		for ; len(profile) > 0 && profile[0] == tag && (repeated || values == 0); values++ {
			text, rest, ok := consumeText(profile)
			if !ok {
				return dst, false
			}

			if dst[len(dst)-1] != '{' {
				dst = append(dst, ',')
			}
			if values == 0 {
				dst = append(dst, name...)
			}
			dst = appendJSONString(dst, text)
			profile = rest
		}
		if repeated && values > 0 {
			dst = append(dst, ']')
		}
	}
	return append(dst, '}'), len(profile) == 0
}
