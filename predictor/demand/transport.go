package demand

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/format/textfile"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

const (
	maxResponse = 8 << 20  // bytes; 11,000 samples of one series take 400 KB
	maxToken    = 64 << 10 // bytes
	maxHeaders  = 64 << 10
	maxError    = 300 // bytes of another program's error text that are included
)

// transport sends requests with the configured credentials, and limits the size of the
// responses.
type transport struct {
	clocks
	client    *http.Client // its requests pass through RoundTrip
	inner     http.RoundTripper
	closeIdle func()
	cfg       Config
}

func newTransport(cfg Config) (*transport, error) {
	tlsConfig := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: cfg.ServerName}
	if cfg.CAFile != "" {
		pool, err := pki.LoadRoots(cfg.CAFile)
		if err != nil {
			return nil, fmt.Errorf("ca_file: %w", err)
		}
		tlsConfig.RootCAs = pool
	}

	// It follows no redirects, because the credentials are only for this server.
	plain := outbound.NewClient(outbound.Options{
		TLS:                    tlsConfig,
		DialTimeout:            cfg.Timeout,
		TLSHandshakeTimeout:    cfg.Timeout,
		ResponseHeaderTimeout:  cfg.Timeout,
		IdleConnTimeout:        2 * time.Minute,
		MaxIdleConnsPerHost:    1,
		MaxResponseHeaderBytes: maxHeaders,
	})

	t := &transport{client: new(*plain), inner: plain.Transport, closeIdle: plain.CloseIdleConnections, cfg: cfg}
	t.client.Transport = t
	return t, nil
}

// Close implements Source.
func (t *transport) Close() { t.closeIdle() }

func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	switch {
	case t.cfg.TokenFile != "":
		token, err := readSecret(t.cfg.TokenFile)
		if err != nil {
			return nil, &Error{Setup, fmt.Errorf("token_file: %w", err)}
		}
		r.Header.Set("Authorization", "Bearer "+token)
	case t.cfg.User != "":
		password, err := readSecret(t.cfg.PasswordFile)
		if err != nil {
			return nil, &Error{Setup, fmt.Errorf("password_file: %w", err)}
		}
		r.SetBasicAuth(t.cfg.User, password)
	}

	if t.cfg.Tenant != "" {
		r.Header.Set("X-Scope-OrgID", t.cfg.Tenant) // Mimir, Cortex
		r.Header.Set("THANOS-TENANT", t.cfg.Tenant)
	}

	requested := time.Now()
	response, err := t.inner.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	t.add(response.Header.Get("Date"), requested, time.Now()) // records the offset of the server's clock
	response.Body = &limitedBody{response.Body, maxResponse}
	return response, nil
}

func readSecret(path string) (string, error) {
	b, err := textfile.ReadFile(path, maxToken)
	if err != nil {
		return "", err
	}
	token := strings.TrimSpace(string(b))
	if token == "" || strings.ContainsAny(token, "\r\n") {
		return "", fmt.Errorf("%s: want one line with the secret", path)
	}
	return token, nil
}

// limitedBody is a body that returns an error if it is too long.
type limitedBody struct {
	io.ReadCloser
	left int
}

var errTooLarge = &Error{TooLarge, fmt.Errorf("the answer has more than %d bytes: aggregate in the query, such as sum(…)", maxResponse)}

func (l *limitedBody) Read(p []byte) (int, error) {
	if l.left <= 0 {
		// Try to read one more byte, because a body that ends exactly at the limit is allowed.
		var one [1]byte
		if n, err := l.ReadCloser.Read(one[:]); n == 0 {
			return 0, err
		}
		return 0, errTooLarge
	}
	n, err := l.ReadCloser.Read(p[:min(len(p), l.left)])
	l.left -= n
	return n, err
}

// requestError adds the kind and advice to the error of a request.
func requestError(ctx context.Context, err error, what string) error {
	var own *Error
	var timeout net.Error
	switch {
	case errors.As(err, &own):
		return &Error{own.Kind, fmt.Errorf("%s: %w", what, err)}
	case errors.Is(err, context.DeadlineExceeded), ctx.Err() != nil, errors.As(err, &timeout) && timeout.Timeout():
		return errorf(Slow, "%s does not answer in time; it may be overloaded, or the timeout too short: %w", what, err)
	}
	return errorf(Unreachable, "%s cannot be reached; check that it is running, and the address: %w", what, err)
}

func truncateText(text string) string {
	if len(text) > maxError {
		text = strings.ToValidUTF8(text[:maxError], "") + "…"
	}
	return text
}
