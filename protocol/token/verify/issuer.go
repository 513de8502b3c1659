package verify

import (
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/token/keys"
)

var errUnknownKey = errors.New("unknown key")

// An issuer has the settings and the keys of one issuer of tokens.
type issuer struct {
	cfg         keys.Issuer
	fileKeys    atomic.Pointer[[]*FileKey] // from files
	lastRemoved atomic.Pointer[[]*FileKey] // by the last reload that removed any; nil: none has
	remote      *remoteSet                 // nil: no key set URL
}

func newIssuer(cfg keys.Issuer, o Options, log *slog.Logger) (*issuer, error) {
	fileKeys, err := keys.Read(cfg.Keys, cfg.JWKSFile, log)
	if err != nil {
		return nil, err
	}

	i := &issuer{cfg: cfg}
	i.replaceFileKeys(fileKeys)
	if cfg.JWKSURL == "" {
		return i, nil
	}

	source := keys.NewRemote(cfg.JWKSURL, o.Network, nil)
	if !o.AnyAddress || len(cfg.JWKSAllow) > 0 {
		checked, err := keys.NewCheckedRemote(cfg.JWKSURL, cfg.JWKSAllow, o.Network)
		if err != nil {
			return nil, err
		}
		source = checked.Remote
	}
	i.remote = newRemoteSet(source, cfg.JWKSRefresh, cfg.JWKSMaxAge, o.Now, log)
	return i, nil
}

func (i *issuer) reload(log *slog.Logger) {
	fileKeys, err := keys.Read(i.cfg.Keys, i.cfg.JWKSFile, log)
	switch {
	case err == nil:
		i.replaceFileKeys(fileKeys)
	case errors.Is(err, keys.ErrNoKeys): // a valid set without usable keys withdraws its old keys; those of key files remain
		i.replaceFileKeys(fileKeys)
		log.Error("the key set cannot be used; tokens that need it are refused", "issuer", i.cfg.Issuer, "error", err)
	default:
		log.Error("could not reload the keys of a token issuer; still using the old ones", "issuer", i.cfg.Issuer, "error", err)
	}

	if i.remote != nil {
		i.remote.refetch()
	}
}

// keys returns the known keys that may have signed a token, and the version of the fetched ones.
func (i *issuer) keys(name KeyName) (fromFiles []*FileKey, fetched []jwt.VerificationKey, version uint64, err error) {
	fromFiles = matching(*i.fileKeys.Load(), name)
	if i.remote != nil {
		fetched, version = i.remote.match(name)
		// A large set at the URL must not lock out the tokens of a key file.
		if len(fromFiles) > 0 && len(fromFiles)+len(fetched) > token.MaxTried {
			fetched = nil
		}
	}

	switch n := len(fromFiles) + len(fetched); {
	case n == 0:
		err = errUnknownKey
	case n > token.MaxTried:
		err = Refuse("unknown_key", "%d keys may have signed this token, but at most %d are tried: set the key id (kid) in its header", n, token.MaxTried)
	}
	return fromFiles, fetched, version, err
}

// checkRecipient refuses a token for another client or audience. It also refuses a token with an
// audience if no audience is configured (RFC 7519, 4.1.3).
func (i *issuer) checkRecipient(c *token.Payload) *Refusal {
	got, want := c.Audience, i.cfg.Audience
	switch {
	case len(i.cfg.ClientIDs) > 0 && !slices.Contains(i.cfg.ClientIDs, c.ClientID):
		return Refuse("audience", "the token's client_id is missing, or is not in auth.client_ids")
	case len(got) == 0 && len(want) == 0, slices.ContainsFunc(got, func(a string) bool { return slices.Contains(want, a) }):
		return nil
	case len(got) == 0 && c.ClientID != "":
		return Refuse("audience", "the token names no audience (aud), only a client_id; to accept such tokens, set auth.client_ids instead of auth.audience")
	case len(got) == 0:
		return Refuse("audience", "the token names no audience (aud); see auth.audience")
	case len(want) == 0:
		return Refuse("audience", "the token is for the audience %s; set auth.audience in this server's configuration", quoteTruncated(got[0]))
	}
	return Refuse("audience", "the token is for the audience %s, not for this service; see auth.audience", quoteTruncated(got[0]))
}
