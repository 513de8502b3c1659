package transport

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/idna"
)

// origins decides which web pages may connect. Users are authenticated by tokens, not by
// cookies. This check additionally keeps a foreign page from using a token that it has
// obtained in its visitor's browser.
type origins struct {
	exact     []origin
	wildcards []origin // these match all hosts that end with origin.host, which begins with a dot
	sameHost  bool
	loopback  bool
	any       bool
	required  bool
}

// An origin as browsers send it: in lower case, the host in ASCII, and without the
// default port of the scheme.
type origin struct{ scheme, host, port string }

// CheckOrigins returns an error if a list for Options.Origins contains an invalid origin,
// or one that no browser sends.
func CheckOrigins(list []string) error {
	_, err := parseOrigins(list)
	return err
}

func parseOrigins(list []string) (origins, error) {
	o := origins{sameHost: len(list) == 0}
	for _, entry := range list {
		switch entry {
		case "*":
			o.any = true
			continue
		case SameHost:
			o.sameHost = true
			continue
		case Loopback:
			o.loopback = true
			continue
		}

		withoutWildcard := strings.Replace(entry, "://*.", "://", 1)
		parsed, err := parseOrigin(withoutWildcard)
		if err != nil {
			return o, fmt.Errorf("allowed origin %q: %w", entry, err)
		}

		if withoutWildcard != entry {
			if _, err := netip.ParseAddr(parsed.host); err == nil {
				return o, fmt.Errorf("allowed origin %q: an address has no subdomains; write the address alone", entry)
			}
			parsed.host = "." + parsed.host
			o.wildcards = append(o.wildcards, parsed)
			continue
		}
		o.exact = append(o.exact, parsed)
	}
	return o, nil
}

// parseOrigin reads scheme://host or scheme://host:port.
func parseOrigin(text string) (o origin, err error) {
	u, err := url.Parse(text)
	switch {
	case err == nil && (u.Scheme == "ws" || u.Scheme == "wss"):
		return o, errors.New("this is a URL that clients connect to; write the address where the page comes from, such as https://example.com")
	case strings.Contains(text, "*"):
		return o, fmt.Errorf(`* stands only for everything before a domain, as in https://*.example.com; for any port of this machine write %q, for any page "*"`, Loopback)
	case err != nil || u.Scheme == "" || u.Host == "" || u.User != nil || !strings.EqualFold(text, u.Scheme+"://"+u.Host):
		return o, fmt.Errorf(`write scheme, host and port only, such as "https://example.com", or %q, %q or "*"`, SameHost, Loopback)
	}

	o = origin{scheme: strings.ToLower(u.Scheme), port: u.Port()}
	if o.host, err = canonicalHost(u.Hostname()); err != nil {
		return o, err
	}

	if o.port != "" {
		n, err := strconv.ParseUint(o.port, 10, 16)
		if err != nil {
			return o, fmt.Errorf("port %s: use a number up to 65535", o.port)
		}
		o.port = strconv.FormatUint(n, 10)
	}
	if o.port == map[string]string{"http": "80", "https": "443"}[o.scheme] {
		o.port = ""
	}
	return o, nil
}

// hosts converts international names to ASCII as browsers do (URL standard, "domain to
// ASCII").
var hosts = idna.New(idna.MapForLookup(), idna.Transitional(false), idna.BidiRule(), idna.StrictDomainName(false), idna.CheckHyphens(false))

func canonicalHost(host string) (string, error) {
	ip, err := netip.ParseAddr(host)
	if err == nil && ip.Zone() == "" {
		return ip.String(), nil
	}

	host = strings.ToLower(host)
	if strings.ContainsFunc(host, func(r rune) bool { return r >= 0x80 }) {
		if host, err = hosts.ToASCII(host); err != nil {
			return "", fmt.Errorf("the host's name cannot be written in ASCII, as browsers send it: %w", err)
		}
	}

	lastLabel := strings.TrimSuffix(host, ".")
	lastLabel = lastLabel[strings.LastIndexByte(lastLabel, '.')+1:]
	endsInNumber := lastLabel != "" && strings.Trim(lastLabel, "0123456789") == "" // such as 127.1
	if host == "" || strings.Contains(host, "..") || endsInNumber {
		return "", errors.New("the host is neither a name nor an address as browsers write it, such as 127.0.0.1 or [::1]")
	}
	return host, nil
}

func mustParseOrigins(opts *Options) origins {
	o, err := parseOrigins(opts.Origins)
	if err != nil {
		panic(err)
	}
	o.required = opts.RequireOrigin
	return o
}

// OriginCheck returns a function that reports whether a request comes from an allowed
// origin. It panics if Options.Origins is invalid; call CheckOrigins first.
func (o Options) OriginCheck() func(*http.Request) bool {
	allowed := mustParseOrigins(&o)
	return func(r *http.Request) bool { return allowed.allow(r, withPort) }
}

// What SameHost compares. A WebTransport client's page was loaded over TCP, so its port
// may differ.
const (
	withoutPort = false
	withPort    = true
)

// allow reports whether a request's origin may connect.
func (o *origins) allow(r *http.Request, comparePorts bool) bool {
	values := r.Header["Origin"]
	switch {
	case len(values) == 0:
		return !o.required
	case len(values) > 1:
		return false
	case o.any:
		return true
	}

	from, err := parseOrigin(values[0])
	if err != nil {
		return false
	}

	under := func(b origin) bool {
		return from.scheme == b.scheme && from.port == b.port && len(from.host) > len(b.host) && strings.HasSuffix(from.host, b.host)
	}
	return slices.Contains(o.exact, from) || slices.ContainsFunc(o.wildcards, under) ||
		o.loopback && onLoopback(from.host) || o.sameHost && sameHost(from, r.Host, comparePorts)
}

// sameHost compares an origin with the host that the request was sent to. Behind a proxy
// it is unknown whether the request used TLS, and the proxy may have added its own port.
// So the default ports of http and https are ignored.
func sameHost(from origin, sentTo string, comparePorts bool) bool {
	to, err := parseOrigin("any://" + sentTo)
	nonDefault := func(port string) string {
		if port == "80" || port == "443" {
			return ""
		}
		return port
	}
	return err == nil && from.host == to.host && (!comparePorts || nonDefault(from.port) == nonDefault(to.port))
}

// onLoopback reports whether a page was served by the machine that its browser runs on.
func onLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback() || host == "localhost" || strings.HasSuffix(host, ".localhost")
}
