package signin

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/format/textfile"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

const (
	callTimeout      = 8 * time.Second
	maxResponseBytes = 1 << 20 // bytes; userinfo may list thousands of groups
	maxSecret        = 8 << 10 // bytes
)

// A client talks to the identity provider. People rarely sign in, so it caches nothing: new keys,
// endpoints and secrets apply at once.
type client struct {
	cfg  Config
	log  *slog.Logger
	http *http.Client
}

func newClient(cfg Config, log *slog.Logger) (*client, error) {
	options := outbound.Options{Network: cfg.Network, ProxyFromEnvironment: true, HTTP2: true, Timeout: callTimeout, DisableKeepAlives: true}
	if cfg.CA != "" {
		roots, err := pki.LoadRoots(cfg.CA)
		if err != nil {
			return nil, fmt.Errorf("oidc.ca: %w", err)
		}
		options.TLS = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots}
		options.RootsSetting = "oidc.ca"
	}
	c := &client{cfg, log, outbound.NewClient(options)}

	// Read the secret once now, so that a wrong file is reported at startup and not at the first sign-in.
	_, err := c.secret()
	return c, err
}

func (c *client) secret() (string, error) {
	if c.cfg.SecretFile == "" {
		return "", nil
	}
	text, err := textfile.ReadFile(c.cfg.SecretFile, maxSecret)
	secret := strings.TrimSpace(string(text))
	if err == nil && secret == "" {
		err = errors.New("the file is empty; for a public client, leave the key out")
	}
	if err != nil {
		return "", fmt.Errorf("oidc.client_secret_file: %w", err)
	}
	return secret, nil
}

// endpoints are what the provider says about itself (OpenID Connect Discovery 1.0, section 3).
type endpoints struct {
	Issuer        string   `json:"issuer"`
	Authorization string   `json:"authorization_endpoint"`
	Token         string   `json:"token_endpoint"`
	Keys          string   `json:"jwks_uri"`
	UserInfo      string   `json:"userinfo_endpoint"`
	EndSession    string   `json:"end_session_endpoint"`
	AuthMethods   []string `json:"token_endpoint_auth_methods_supported"`
}

func (c *client) discover(ctx context.Context) (*endpoints, error) {
	var provider endpoints
	if err := c.call(ctx, strings.TrimSuffix(c.cfg.Issuer, "/")+"/.well-known/openid-configuration", "", nil, &provider); err != nil {
		return nil, err
	}
	if provider.Issuer != c.cfg.Issuer {
		return nil, unavailable("the identity provider calls itself %.200q, but oidc.issuer is %q; they must be equal", provider.Issuer, c.cfg.Issuer)
	}

	optional := slices.DeleteFunc([]string{provider.UserInfo, provider.EndSession}, func(address string) bool { return address == "" })
	for _, address := range append(optional, provider.Authorization, provider.Token, provider.Keys) {
		if !safeURL(address) {
			return nil, unavailable("the identity provider names the endpoint %.200q, which is not an https URL", address)
		}
	}
	return &provider, nil
}

// identify redeems a code. It returns the user's claims, and the address that ends their session
// at the provider, if there is one.
func (c *client) identify(ctx context.Context, in *finishIn) (_ claims, signOut string, _ error) {
	provider, err := c.discover(ctx)
	if err != nil {
		return nil, "", err
	}
	issued, err := c.redeem(ctx, provider, in)
	if err != nil {
		return nil, "", err
	}

	signingKeys, err := c.fetchKeys(ctx, provider)
	if err != nil {
		return nil, "", err
	}
	identity, err := c.checkIDToken(signingKeys, issued.ID, in.Nonce)
	if err != nil {
		return nil, "", err
	}

	if provider.EndSession != "" {
		query := url.Values{"client_id": {c.cfg.ClientID}, "id_token_hint": {issued.ID}}
		if identity["cognito:username"] != nil { // Amazon Cognito requires this parameter, which is not standard
			query.Set("logout_uri", in.RedirectURI)
		}
		signOut = withQuery(provider.EndSession, query)
	}

	// Fetch userinfo only if the ID token lacks the user's groups or name.
	if provider.UserInfo == "" || identity.complete(c.cfg) {
		return identity, signOut, nil
	}
	body, err := c.fetch(ctx, provider.UserInfo, "Bearer "+issued.Access, nil)
	if err != nil && identity.sufficient(c.cfg) {
		c.log.Warn("could not fetch userinfo; using only the ID token", "sub", identity.text("sub"), "error", err)
		return identity, signOut, nil
	}
	if err != nil {
		return nil, "", err
	}

	info, err := c.checkUserInfo(signingKeys, body, identity.text("sub"))
	if err != nil {
		return nil, "", err
	}
	return identity.merge(info, c.cfg.GroupsClaim), signOut, nil
}

type tokens struct {
	ID     string `json:"id_token"`
	Access string `json:"access_token"`
}

func (c *client) redeem(ctx context.Context, provider *endpoints, in *finishIn) (*tokens, error) {
	secret, err := c.secret()
	if err != nil {
		return nil, err
	}

	form := url.Values{"grant_type": {"authorization_code"}, "code": {in.Code}, "redirect_uri": {in.RedirectURI}, "code_verifier": {in.Verifier}}
	authorization := ""
	switch {
	case secret == "":
		form.Set("client_id", c.cfg.ClientID)
	case slices.Contains(provider.AuthMethods, "client_secret_post") && !slices.Contains(provider.AuthMethods, "client_secret_basic"):
		form.Set("client_id", c.cfg.ClientID)
		form.Set("client_secret", secret)
	default: // RFC 6749, 2.3.1
		authorization = "Basic " + base64.StdEncoding.EncodeToString([]byte(url.QueryEscape(c.cfg.ClientID)+":"+url.QueryEscape(secret)))
	}

	var issued tokens
	return &issued, c.call(ctx, provider.Token, authorization, form, &issued)
}

// call posts a form, or gets the address if form is nil, and decodes the JSON response into result.
func (c *client) call(ctx context.Context, address, authorization string, form url.Values, result any) error {
	body, err := c.fetch(ctx, address, authorization, form)
	if err == nil && json.Unmarshal(body, result) != nil {
		return unavailable("the identity provider's answer from %s is not the expected JSON", address)
	}
	return err
}

// fetch posts a form, or gets the address if form is nil, and returns the body of the response.
func (c *client) fetch(ctx context.Context, address, authorization string, form url.Values) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, strings.NewReader(form.Encode()))
	if err != nil {
		return nil, err
	}
	if form != nil {
		req.Method = http.MethodPost
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if authorization != "" {
		req.Header.Set("Authorization", authorization)
	}
	req.Header.Set("Accept", "application/json, application/jwt;q=0.9")

	res, err := c.http.Do(req)
	if err != nil {
		return nil, unavailable("the identity provider cannot be reached: %v", err)
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(http.MaxBytesReader(nil, res.Body, maxResponseBytes))
	if err != nil {
		return nil, unavailable("the identity provider's answer from %s cannot be read: %v", address, err)
	}
	if res.StatusCode == http.StatusOK {
		return body, nil
	}

	var errorBody claims
	if res.StatusCode < http.StatusInternalServerError && json.Unmarshal(body, &errorBody) == nil && errorBody.text("error") != "" {
		return nil, refused("the identity provider refused a request to %s: %.80q, %.300q", address, errorBody.text("error"), errorBody.text("error_description"))
	}
	return nil, unavailable("the identity provider answered %d at %s", res.StatusCode, address)
}
