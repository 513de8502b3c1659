package dev

import (
	"fmt"
	"log/slog"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"
)

// localDomains match the names that the public DNS never has, so that no web site can own them.
var localDomains = []string{"*.localhost", "*.local", "*.internal", "*.test", "*.home.arpa"}

// hostPattern matches an entry of --hosts, such as chat.example.com or *.example.com.
var hostPattern = regexp.MustCompile(`^(\*\.)?[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*$`)

// A hostCheck protects a server without an access token from DNS rebinding. A web site can point its own name at
// loopback, and the browser then treats the server as a part of that site. Only the Host header shows this.
type hostCheck struct {
	patterns []string
	log      *slog.Logger
	logged   rate.Sometimes
}

func newHostCheck(configured []string, log *slog.Logger) *hostCheck {
	h := &hostCheck{patterns: slices.Clone(localDomains), log: log}
	h.logged.Interval = time.Minute
	for _, pattern := range configured {
		h.patterns = append(h.patterns, strings.ToLower(pattern))
	}
	return h
}

// check returns an error unless the server may respond to a request with this Host header.
func (h *hostCheck) check(host string) error {
	name := (&url.URL{Host: host}).Hostname()
	name = strings.TrimSuffix(strings.ToLower(name), ".")
	if h.allows(name) {
		return nil
	}

	err := fmt.Errorf("the dev server does not know the host name %.200q; if it is yours, restart the server with that name in --hosts, "+
		"or with an access token in BARRAGE_ACCESS_TOKEN", name)

	// Browsers do not show why a WebSocket was refused, and the dev server logs only errors by default.
	h.logged.Do(func() { h.log.Error("refused a request", "error", err) })
	return err
}

func (h *hostCheck) allows(name string) bool {
	// An address involves no DNS. A name without a dot, such as localhost, cannot be registered.
	if _, err := netip.ParseAddr(name); err == nil || !strings.Contains(name, ".") {
		return true
	}

	return slices.ContainsFunc(h.patterns, func(pattern string) bool {
		if suffix, isWildcard := strings.CutPrefix(pattern, "*"); isWildcard {
			return strings.HasSuffix(name, suffix)
		}
		return name == pattern
	})
}
