package rpc

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
)

// Redacted stands for a secret wherever a webhook is shown.
const Redacted = "REDACTED"

// Limits of a webhook's headers. Web servers accept 8 KiB for all headers of a request.
const (
	MaxWebhookHeaders     = 16
	MaxWebhookHeaderBytes = 4 << 10 // all names and values together
)

// WithoutSecrets returns a copy that may be shown. It has Redacted in place of the values
// of the headers, the password of the URL, and the values of its query.
func (w *Webhook) WithoutSecrets() *Webhook {
	out := proto.CloneOf(w)
	for _, h := range out.Headers {
		h.Value = Redacted
	}

	scheme, user, host, rest := splitURL(w.Url)
	if name, password, _ := strings.Cut(user, ":"); password != "" {
		user = name + ":" + Redacted + "@"
	} else if user != "" { // some services take a token as the user's name
		user = Redacted + "@"
	}

	if path, query, ok := strings.Cut(rest, "?"); ok && query != "" {
		parameters := strings.Split(query, "&")
		for i, p := range parameters {
			parameters[i] = Redacted
			if name, value, _ := strings.Cut(p, "="); strings.Trim(value, "=") != "" { // otherwise it may be a bare token in base64
				parameters[i] = name + "=" + Redacted
			}
		}
		rest = path + "?" + strings.Join(parameters, "&")
	}

	out.Url = scheme + "://" + user + host + rest
	return out
}

// Origin returns the scheme, host and port of the webhook's URL.
func (w *Webhook) Origin() string {
	scheme, _, host, _ := splitURL(w.GetUrl())
	return scheme + "://" + host
}

// splitURL splits scheme://user@host/rest. It does not use net/url: see CheckWebhook.
func splitURL(url string) (scheme, user, host, rest string) {
	scheme, host, _ = strings.Cut(url, "://")
	if end := strings.IndexAny(host, "/?#"); end >= 0 {
		host, rest = host[:end], host[end:]
	}
	if before, after, ok := strings.CutLast(host, "@"); ok {
		user, host = before, after
	}
	return scheme, user, host, rest
}

// checkHeaders checks the headers of a webhook. Its errors quote neither a value nor a
// malformed name, which may be a value in the wrong place.
func checkHeaders(w *Webhook) error {
	if len(w.Headers) > MaxWebhookHeaders {
		return fmt.Errorf("%d headers; the limit is %d", len(w.Headers), MaxWebhookHeaders)
	}

	notInName := func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r) } // RFC 9110, 5.6.2
	notInValue := func(r rune) bool { return r < ' ' || r > '~' }
	_, user, _, _ := splitURL(w.Url)

	size := 0
	seen := []string{}
	for i, h := range w.Headers {
		name := strings.ToLower(h.GetName())
		value := h.GetValue()
		switch {
		case name == "" || strings.ContainsFunc(h.GetName(), notInName):
			return fmt.Errorf("header %d has no valid name; use letters, digits and -, as in X-Api-Key", i+1)
		case reservedHeader(name):
			return fmt.Errorf("header %.80s cannot be set, because the signature or the transfer of the body depends on it", h.Name)
		case slices.Contains(seen, name):
			return fmt.Errorf("header %.80s is named twice; join its values with a comma", h.Name)
		case value == "" || strings.ContainsFunc(value, notInValue) || strings.TrimSpace(value) != value:
			return fmt.Errorf("header %d needs a value of printable ASCII characters, without line breaks and without spaces at its ends", i+1)
		case name == "authorization" && user != "":
			return errors.New("both the URL and the header Authorization have credentials, and only one can be sent; remove the other")
		}
		size = size + len(name) + len(value)
		seen = append(seen, name)
	}

	if size > MaxWebhookHeaderBytes {
		return fmt.Errorf("the headers have %d bytes; the limit is %d", size, MaxWebhookHeaderBytes)
	}
	return nil
}

// reservedHeader takes a name in lower case.
func reservedHeader(name string) bool {
	name = strings.ReplaceAll(name, "_", "-") // PHP and CGI do not tell them apart
	return slices.Contains([]string{"host", "connection", "keep-alive", "te", "trailer", "transfer-encoding", "upgrade", "expect"}, name) ||
		slices.ContainsFunc([]string{"webhook-", "content-", "proxy-"}, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}
