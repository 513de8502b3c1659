package dev

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// localDomains are the top-level domains in which nobody can register a name (RFC 6761, and ICANN for "internal").
var localDomains = []string{"localhost", "test", "internal"}

// requireLocalHost protects a server without an access token from DNS rebinding: a web site points its own name at
// 127.0.0.1, and the browser then lets its pages read the server's responses.
func requireLocalHost(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := (&url.URL{Host: r.Host}).Hostname()
		if mayBelongToWebSite(host) {
			message := fmt.Sprintf("the dev server serves the host %.100q only if it has an access token; use localhost, or restart it with BARRAGE_ACCESS_TOKEN set", host)
			http.Error(w, message, http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// mayBelongToWebSite reports whether somebody else could control the addresses of a host.
func mayBelongToWebSite(host string) bool {
	if _, err := netip.ParseAddr(host); err == nil {
		return false
	}

	name := strings.TrimSuffix(strings.ToLower(host), ".")
	topLevelDomain := name[strings.LastIndexByte(name, '.')+1:]
	return !slices.Contains(localDomains, topLevelDomain)
}
