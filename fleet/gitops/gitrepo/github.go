package gitrepo

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/protocol/peer/outbound"
)

// AppKeyEntry is the entry of a Git Secret with the private key of a GitHub App.
const AppKeyEntry = "githubAppPrivateKey"

const (
	appClaimLife   = 5 * time.Minute // GitHub allows ten
	maxAppResponse = 1 << 20         // bytes
)

// An appToken is the installation token of a GitHub App. It lasts an hour.
type appToken struct {
	secret  map[string]string // from which it was made
	value   string
	expires time.Time
}

// get returns a token that outlasts a transfer.
func (t *appToken) get(ctx context.Context, secret map[string]string) (string, error) {
	if maps.Equal(secret, t.secret) && time.Until(t.expires) > transferTimeout {
		return t.value, nil
	}

	request, err := appRequest(ctx, secret)
	if err != nil {
		return "", err
	}

	options := outbound.Options{ProxyFromEnvironment: true, FollowRedirects: true, HTTP2: true, DisableKeepAlives: true}
	if roots, err := x509.SystemCertPool(); err == nil && roots.AppendCertsFromPEM([]byte(secret["ca.crt"])) {
		options.TLS = &tls.Config{RootCAs: roots}
	}
	response, err := outbound.NewClient(options).Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()

	var body struct {
		Token   string    `json:"token"`
		Expires time.Time `json:"expires_at"`
		Message string    `json:"message"`
	}
	if err := json.NewDecoder(io.LimitReader(response.Body, maxAppResponse)).Decode(&body); err != nil || body.Token == "" {
		return "", fmt.Errorf("%s responds with %s %q; check the App's ID, installation and key", request.URL.Host, response.Status, body.Message)
	}

	*t = appToken{secret: secret, value: body.Token, expires: body.Expires}
	return t.value, nil
}

// appRequest returns the request for a new token, signed with the App's key.
func appRequest(ctx context.Context, secret map[string]string) (*http.Request, error) {
	app := secret["githubAppID"]
	installation := secret["githubAppInstallationID"]
	if app == "" || installation == "" {
		return nil, errors.New("the Secret needs githubAppID and githubAppInstallationID")
	}

	key, err := jwt.ParseRSAPrivateKeyFromPEM([]byte(secret[AppKeyEntry]))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", AppKeyEntry, err)
	}
	issued := time.Now().Add(-time.Minute) // GitHub's clock may be behind
	claims := jwt.RegisteredClaims{Issuer: app, IssuedAt: jwt.NewNumericDate(issued), ExpiresAt: jwt.NewNumericDate(issued.Add(appClaimLife))}
	signed, err := jwt.NewWithClaims(jwt.SigningMethodRS256, claims).SignedString(key)
	if err != nil {
		return nil, err
	}

	address, err := url.JoinPath(cmp.Or(secret["githubAppBaseURL"], "https://api.github.com"), "app/installations", installation, "access_tokens")
	if err != nil {
		return nil, fmt.Errorf("githubAppBaseURL: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, http.NoBody)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+signed)
	return request, nil
}
