package access

import (
	"context"
	"errors"
	"time"

	"github.com/barrage-im/barrage/protocol/token/keys"
)

const (
	leeway = 30 * time.Second // accepted difference between the issuer's clock and ours

	fetchEvery = 5 * time.Minute  // issuers publish a key well before they use it
	fetchAgain = 10 * time.Second // after a failure
	maxKeyAge  = 24 * time.Hour   // how long keys are used if they cannot be fetched again
)

// Config says whose tokens are accepted. It has the same keys as the auth section of
// an edge.
type Config struct {
	Issuer   string   `yaml:"issuer" help:"the iss claim that tokens must have; empty: tokens without iss"`
	Audience []string `yaml:"audience" help:"tokens must have one of these in their aud claim; empty: tokens without aud"`
	Keys     []string `yaml:"keys" help:"key files as ALGORITHM:path or ALGORITHM@KID:path; PEM public keys, or the secret of HS256"`
	JWKSFile string   `yaml:"jwks_file" help:"file with a JSON Web Key Set"`
	JWKSURL  string   `yaml:"jwks_url" help:"URL of the issuer's JSON Web Key Set; https, or http on loopback"`
}

// Configured reports whether any token can be accepted.
func (c Config) Configured() bool { return len(c.Keys) > 0 || c.JWKSFile != "" || c.JWKSURL != "" }

// Validate returns an error if the configuration cannot work.
func (c Config) Validate() error {
	if !c.Configured() && (c.Issuer != "" || len(c.Audience) > 0) {
		return errors.New("an issuer or audience without keys: set keys, jwks_file or jwks_url too")
	}
	for _, k := range c.Keys {
		if err := keys.Check(k); err != nil {
			return err
		}
	}
	if c.JWKSURL == "" {
		return nil
	}
	_, err := keys.CheckURL(c.JWKSURL)
	return err
}

// fetched are the keys that were fetched from jwks_url.
type fetched struct {
	keys []keys.Key
	at   time.Time
}

func (v *Verifier) fetch(ctx context.Context) ([]keys.Key, error) {
	found, skipped, err := v.remote.Fetch(ctx)
	for _, why := range skipped {
		v.log.Info("key not used", "jwks", v.cfg.JWKSURL, "reason", why)
	}
	return found, err
}
