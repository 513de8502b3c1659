package auth

import (
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/cluster/access"
	"github.com/barrage-im/barrage/protocol/token/keys"
)

// AccessSettings describes which tokens are accepted, apart from their keys.
func (c Config) AccessSettings() access.Set {
	values := map[string][]string{access.Issuers: nil, access.Audience: nil, access.ClientIDs: nil, access.Prefix: nil, access.KeySetURL: nil}
	for _, issuer := range c.all() {
		add := func(setting string, ofIssuer ...string) {
			for _, value := range ofIssuer {
				if issuer.Issuer != "" {
					value += " for " + issuer.Issuer
				}
				values[setting] = append(values[setting], value)
			}
		}

		if issuer.Issuer != "" {
			values[access.Issuers] = append(values[access.Issuers], issuer.Issuer)
		}
		add(access.Audience, issuer.Audience...)
		add(access.ClientIDs, issuer.ClientIDs...)
		if issuer.Prefix != "" {
			add(access.Prefix, issuer.Prefix)
		}
		if issuer.JWKSURL != "" {
			add(access.KeySetURL, access.Present)
		}
	}

	set := access.Set{}
	for setting := range values {
		set.Put(setting, values[setting]...)
	}
	set.PutPresent(access.AllowNoExpiry, c.AllowNoExpiry)
	return set
}

// WithoutFiles returns the configuration without the given key files.
func (c Config) WithoutFiles(paths []string) Config {
	without := func(issuer Issuer) Issuer {
		issuer.Keys = slices.DeleteFunc(slices.Clone(issuer.Keys), func(key string) bool { return slices.Contains(paths, pathOf(key)) })
		return issuer
	}

	c.Issuer = without(c.Issuer)
	c.Issuers = slices.Clone(c.Issuers)
	for i := range c.Issuers {
		c.Issuers[i] = without(c.Issuers[i])
	}
	return c
}

// pathOf returns the path in ALGORITHM:path.
func pathOf(key string) string {
	_, path, _ := strings.Cut(key, ":")
	return filepath.Clean(path)
}

// Fingerprints reads the key files, and returns the fingerprints of their keys. For a file in unread, it returns the
// base name instead.
func (c Config) Fingerprints(unread []string) (fingerprints []string, _ error) {
	for _, issuer := range c.all() {
		for _, key := range issuer.Keys {
			if slices.Contains(unread, pathOf(key)) {
				fingerprints = append(fingerprints, filepath.Base(pathOf(key)))
			}
		}
	}

	for _, issuer := range c.WithoutFiles(unread).all() {
		found, err := keys.Read(issuer.Keys, issuer.JWKSFile, slog.New(slog.DiscardHandler))
		if err != nil {
			return nil, err
		}
		for _, key := range found {
			fingerprints = append(fingerprints, key.Fingerprint())
		}
	}
	return fingerprints, nil
}

// maxFetchedFingerprints is enough to tell whether the key sets of two edges have a common key.
const maxFetchedFingerprints = 16

// Fingerprints returns those of the keys that are loaded now: all from files, and some that were fetched.
func (v *Verifier) Fingerprints() (fromFiles, fetched []string) {
	fromFiles, fetched = v.tokens.Fingerprints()
	slices.Sort(fetched)
	return fromFiles, fetched[:min(len(fetched), maxFetchedFingerprints)]
}
