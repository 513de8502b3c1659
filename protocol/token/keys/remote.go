package keys

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/token"
)

// FetchTimeout limits one download of a key set.
const FetchTimeout = 5 * time.Second

// CheckURL returns an error if raw cannot be a jwks_url. loopback reports whether the URL
// names this machine.
func CheckURL(raw string) (loopback bool, err error) {
	u, err := url.Parse(raw)
	if err != nil || u.Host == "" {
		return false, errors.New("jwks_url is not a URL such as https://id.example.com/keys")
	}
	ip, _ := netip.ParseAddr(u.Hostname()) // a name gives the zero address
	loopback = strings.EqualFold(u.Hostname(), "localhost") || ip.IsLoopback()
	switch {
	case u.User != nil:
		return false, errors.New("jwks_url must not contain a user or password")
	case u.Scheme == "https", u.Scheme == "http" && loopback:
		return loopback, nil
	}
	return false, fmt.Errorf("jwks_url must be https (http only on loopback), not %q", u.Scheme)
}

// A Remote is the key set at a URL. It follows no redirects and ignores HTTPS_PROXY, because
// keys may only come from that URL.
type Remote struct {
	URL    string
	client *http.Client
}

// NewRemote does not connect yet. network and checkAddress may be nil.
func NewRemote(address string, network *outbound.Network, checkAddress outbound.AddressCheck) *Remote {
	return &Remote{URL: address, client: outbound.NewClient(outbound.Options{
		Network:                network,
		CheckAddress:           checkAddress,
		HTTP2:                  true,
		Timeout:                FetchTimeout,
		DialTimeout:            FetchTimeout,
		TLSHandshakeTimeout:    FetchTimeout,
		MaxResponseHeaderBytes: 16 << 10,
		DisableKeepAlives:      true, // a fetch every few minutes; no idle goroutines
	})}
}

// Fetch downloads the set, and parses it like ParseSet. Shared secrets are skipped.
func (r *Remote) Fetch(ctx context.Context) (found []Key, skipped []string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.URL, nil)
	if err != nil {
		return nil, nil, err
	}
	req.Header.Set("Accept", "application/jwk-set+json, application/json")
	resp, err := r.client.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return nil, nil, fmt.Errorf("the server answered %s; redirects are not followed", resp.Status)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, token.MaxKeySet+1))
	if err != nil {
		return nil, nil, err
	}
	if len(body) > token.MaxKeySet {
		return nil, nil, fmt.Errorf("the key set has more than %d bytes", token.MaxKeySet)
	}
	return ParseSet(body, false)
}
