package backend

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/netip"
	"net/url"
	"time"

	"github.com/barrage-im/barrage/protocol/httpapi/signature"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
)

const (
	maxResponseHeader = 16 << 10 // bytes
	// idleTimeout closes connections that a burst of requests has left behind.
	idleTimeout = time.Minute
)

// A Client posts signed JSON to one URL.
type Client struct {
	settings string // name of the service's settings, for errors
	example  string // of a response
	url      *url.URL
	secrets  []signature.SigningKey
	client   *http.Client
	ctx      context.Context //nolint:containedctx // the client's lifetime; Close ends it, and with it all requests
	cancel   context.CancelFunc
}

// NewClient returns a client of a service at a URL that ParseURL has accepted. settings is the
// name of the settings address and secret, such as filter.hook. example is a valid response, for
// error messages. network may be nil.
func NewClient(settings string, u *url.URL, secretFile string, inFlight int, example string, network *outbound.Network) (*Client, error) {
	secrets, err := readSecrets(secretFile)
	if err != nil {
		return nil, fmt.Errorf("%s.secret: %w", settings, err)
	}

	// Each connection's address is checked, because a name may resolve differently later.
	checkAddress := func(ip netip.Addr, encrypted bool) error {
		if err := permit(ip, encrypted); err != nil {
			return fmt.Errorf("%s.address resolves to a forbidden address: %w", settings, err)
		}
		return nil
	}

	c := &Client{settings: settings, example: example, url: u, secrets: secrets}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.client = outbound.NewClient(outbound.Options{
		Network:                network,
		CheckAddress:           checkAddress,
		HTTP2:                  true,
		PingTimeout:            MaxDeadline,
		DialTimeout:            MaxDeadline,
		TLSHandshakeTimeout:    MaxDeadline,
		MaxResponseHeaderBytes: maxResponseHeader,
		DisableCompression:     true,

		// Every request may keep its connection, so that the next ones need no handshake.
		MaxIdleConns:        inFlight,
		MaxIdleConnsPerHost: inFlight,
		IdleConnTimeout:     idleTimeout,
	})
	return c, nil
}

// Name is the URL as logs may show it: the query may have a password.
func (c *Client) Name() string { return c.url.Scheme + "://" + c.url.Host + c.url.Path }

// Close cancels all requests.
func (c *Client) Close() error {
	c.cancel()
	c.client.CloseIdleConnections()
	return nil
}

// Post sends a question, and reads the response. An error that wraps ErrInvalid means that the
// service has responded with status 200, but with an invalid response.
func (c *Client) Post(ctx context.Context, question, response any) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)() //nolint:contextcheck // Close ends all requests

	body, err := json.Marshal(question)
	if err != nil {
		return err
	}
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url.String(), bytes.NewReader(body))
	if err != nil {
		return err
	}

	post.Header.Set("Content-Type", "application/json")
	post.Header.Set("User-Agent", "barrage/"+ops.Version().Version)
	if parent, ok := trace.Parent(ctx); ok {
		post.Header.Set(trace.Header, parent)
	}
	// Allows net/http to repeat the request when the service has closed an idle connection
	// at the same moment. The header itself is not sent.
	post.Header["Idempotency-Key"] = nil
	signature.Sign(post.Header, "check_"+rand.Text(), time.Now(), body, c.secrets...)

	resp, err := c.client.Do(post)
	if err != nil {
		if wrapped, ok := errors.AsType[*url.Error](err); ok {
			err = wrapped.Err // without the URL
		}
		return err
	}
	defer func() { _ = resp.Body.Close() }()

	text, err := io.ReadAll(io.LimitReader(resp.Body, MaxResponse+1)) // to the end, so that the connection can be used again
	if resp.StatusCode != http.StatusOK {
		return c.statusError(resp.StatusCode)
	}
	if err != nil {
		return err
	}
	return c.parse(resp.Header.Get("Content-Type"), text, response)
}

// statusError says what to do about a status other than 200.
func (c *Client) statusError(status int) error {
	text := fmt.Sprintf("the service answered %d %s", status, http.StatusText(status))
	switch {
	case status >= 300 && status < 400:
		return fmt.Errorf("%s, a redirect, which is not followed; set %s.address to the redirect's target", text, c.settings)
	case status == http.StatusBadRequest, status == http.StatusUnauthorized, status == http.StatusForbidden:
		return fmt.Errorf("%s; check that it has the secret of %s.secret, and that the clocks agree", text, c.settings)
	case status == http.StatusNotFound, status == http.StatusMethodNotAllowed:
		return fmt.Errorf("%s; check the path in %s.address, and that the service takes POST there", text, c.settings)
	case status == http.StatusTooManyRequests, status == http.StatusServiceUnavailable:
		return fmt.Errorf("%s: %w; look for the cause in its own log", text, errBusy)
	}
	return fmt.Errorf("%s; look for the cause in its own log. It has to answer with status 200 and JSON such as %s", text, c.example)
}

// parse reads a response of status 200.
func (c *Client) parse(contentType string, body []byte, response any) error {
	if len(body) > MaxResponse {
		return fmt.Errorf("%w: it has more than %d bytes", ErrInvalid, MaxResponse)
	}
	// An error page of a proxy or of PHP often has status 200, but another type.
	if kind, _, _ := mime.ParseMediaType(contentType); kind != "application/json" {
		return fmt.Errorf("%w: its type is %.80q; the service has to set the header Content-Type: application/json", ErrInvalid, contentType)
	}
	if err := json.Unmarshal(body, response); err != nil {
		return fmt.Errorf("%w: %w; the service has to answer with JSON such as %s", ErrInvalid, err, c.example)
	}
	return nil
}
