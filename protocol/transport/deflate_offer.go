package transport

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
)

const (
	extensionsHeader = "Sec-Websocket-Extensions"
	deflateExtension = "permessage-deflate"
)

// oldWebKit recognises Safari 15.0 to 15.3, and every browser on those versions of iOS. They are
// reported to ignore client_no_context_takeover: github.com/uNetworking/uWebSockets/issues/1347.
func oldWebKit(agent string) bool {
	return slices.ContainsFunc([]string{" Version/15.", " OS 15_"}, func(major string) bool {
		// minor is the whole rest of the text, such as "3 Safari/605", or "". The comparisons test its first character.
		_, minor, _ := strings.Cut(agent, major)
		return minor >= "0" && minor < "4"
	})
}

// agreeOnDeflate reports whether r offers compression on terms that the server accepts. If so,
// it reduces the header to that offer, because gorilla does not look at parameters.
func agreeOnDeflate(r *http.Request) bool {
	offers := strings.Split(strings.Join(r.Header.Values(extensionsHeader), ","), ",")
	if !slices.ContainsFunc(offers, acceptable) || oldWebKit(r.UserAgent()) {
		return false
	}
	r.Header.Set(extensionsHeader, deflateExtension)
	return true
}

// acceptable reports whether an offer may be answered by server_no_context_takeover and
// client_no_context_takeover alone (RFC 7692, section 7.1). Offers with server_max_window_bits are
// declined, because all members get the same bytes. A client may use any window.
// An offer is like "permessage-deflate; client_max_window_bits=15".
func acceptable(offer string) bool {
	parts := strings.Split(offer, ";")
	if strings.TrimSpace(parts[0]) != deflateExtension {
		return false
	}

	var seen []string
	for _, part := range parts[1:] {
		name, value, hasValue := strings.Cut(part, "=")
		name = strings.TrimSpace(name)
		valid := false
		switch name {
		case "server_no_context_takeover", "client_no_context_takeover":
			valid = !hasValue
		case "client_max_window_bits":
			valid = !hasValue || isWindowBits(strings.TrimSpace(value))
		}

		if !valid || slices.Contains(seen, name) {
			return false
		}
		seen = append(seen, name)
	}
	return true
}

// isWindowBits reports whether value is a number from 8 to 15, with or without quotes.
func isWindowBits(value string) bool {
	bits, _ := strconv.Atoi(strings.Trim(value, `"`))
	plain := strconv.Itoa(bits)
	return bits >= 8 && bits <= 15 && (value == plain || value == `"`+plain+`"`)
}
