package spec

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

func (c *checker) tokens(section string, t Tokens) {
	c.keys(section, t.Keys, t.JWKS)
	c.networks(section+".jwks_allow", t.JWKSAllow)

	fetches := t.JWKS != "" || slices.ContainsFunc(t.Issuers, func(s Signer) bool { return s.JWKS != "" }) ||
		slices.ContainsFunc(c.f.Clusters(), func(cl *Cluster) bool { return c.f.Process(cl, section).Config["auth"] != nil })
	if len(t.JWKSAllow) > 0 && !fetches {
		c.bad(section+".jwks_allow", "no keys are fetched, so it has no effect: set jwks too, or remove it")
	}

	for i, s := range t.Issuers {
		key := fmt.Sprintf("%s.issuers[%d]", section, i)
		c.keys(key, s.Keys, s.JWKS)
		if len(s.Keys) == 0 && s.JWKS == "" {
			c.bad(key, "an issuer without keys: give keys or jwks too")
		}
	}
}

func (c *checker) keys(section string, keys []Key, jwks string) {
	if u, err := url.Parse(jwks); jwks != "" && (err != nil || u.Scheme != "https" || u.Host == "") {
		c.bad(section+".jwks", "%q: want https://…, where the issuer of tokens publishes its keys", jwks)
	}
	for i, k := range keys {
		c.key(fmt.Sprintf("%s.keys[%d]", section, i), k)
	}
}

func (c *checker) key(at string, k Key) {
	if publicKey(k.PEM) == nil {
		c.bad(at+".pem", "want a public key, PEM, and nothing else: everyone who may read the repository can see this file (barrage token new-key makes a pair)")
	}
	if k.Algorithm == "" || strings.HasPrefix(k.Algorithm, "HS") {
		c.bad(at, "algorithm %q: want a public key's, such as EdDSA", k.Algorithm)
	}
}

// publicKey returns nil unless a text is one public key.
func publicKey(text string) any {
	block, rest := pem.Decode([]byte(text))
	if block == nil || block.Type != "PUBLIC KEY" || strings.TrimSpace(string(rest)) != "" {
		return nil
	}
	key, err := x509.ParsePKIXPublicKey(block.Bytes)
	if err != nil {
		return nil
	}
	return key
}

// isPrivate reports whether a URL obviously leads to a private network.
func isPrivate(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	ip, _ := netip.ParseAddr(u.Hostname())
	return ip.IsPrivate() || strings.HasSuffix(strings.TrimSuffix(u.Hostname(), ".cluster.local"), ".svc")
}
