package track

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/format/textfile"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

const (
	// responseTimeout is longer than an edge takes for any response.
	responseTimeout = time.Minute
	// maxResponse is more than the longest response in JSON, in bytes.
	maxResponse = 1 << 20
	// The backoff before a retry doubles from minBackoff to maxBackoff, unless the edge requests a longer one.
	minBackoff, maxBackoff = 50 * time.Millisecond, 2 * time.Second
)

// Connection has the flags that choose an edge.
type Connection struct {
	Server    string        `yaml:"server" value:"URL" help:"server API of an edge: the address in its listen.api, or that of the dev server's page"`
	Token     config.Secret `yaml:"token" value:"TOKEN" help:"token of a back end; other users of this machine may be able to see it"`
	TokenFile string        `yaml:"token_file" value:"FILE" help:"file with the token, which is read again for every request"`
	CA        string        `yaml:"ca" value:"FILE" help:"CA certificates for verifying the edge (default: the system's)"`
	Timeout   time.Duration `yaml:"timeout" help:"how long to retry without progress"`
}

// defaults reach "barrage dev". The timeout outlasts the two minutes for which a room may refuse with keys_full.
func defaults() Connection {
	return Connection{Server: "http://127.0.0.1:8080", Timeout: 3 * time.Minute}
}

// A client calls the server API for one room.
type client struct {
	Connection
	call *cli.Call
	http *http.Client
	path string // of the room

	reached      bool          // the edge has responded before, so a failure to connect counts as temporary
	stalledSince time.Time     // since when there was no progress; zero: the last request has made some
	backoff      time.Duration // before the last retry
}

// connect checks the flags, and returns a client for a track. The caller closes it.
func (o Connection) connect(call *cli.Call, track string) (*client, error) {
	u, err := url.Parse(o.Server)
	switch {
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.User != nil:
		return nil, ops.Usagef("--server: use the URL of the server API, such as http://127.0.0.1:8080")
	case o.Token != "" && o.TokenFile != "":
		return nil, ops.Usagef("use --token or --token-file, not both")
	case o.Timeout <= 0:
		return nil, ops.Usagef("--timeout must be greater than 0")
	}

	room, err := protocol.CanonicalRoom(protocol.Canonical(track))
	if err != nil {
		return nil, &ops.UsageError{Err: err}
	}

	tlsConfig := &tls.Config{MinVersion: tls.VersionTLS12}
	if u.Scheme == "http" {
		call.Ignoref([]string{"ca"}, "unless --server uses https")
	} else if o.CA != "" {
		if tlsConfig.RootCAs, err = pki.LoadRoots(o.CA); err != nil {
			return nil, ops.Usagef("--ca: %w", err)
		}
	}

	o.Server = u.Scheme + "://" + u.Host + strings.TrimSuffix(strings.TrimSuffix(u.EscapedPath(), "/"), "/v1")

	// It follows no redirects, because the token is for this server only.
	httpClient := outbound.NewClient(outbound.Options{ProxyFromEnvironment: true, TLS: tlsConfig, ResponseHeaderTimeout: responseTimeout})
	return &client{Connection: o, call: call, path: roomPath(room), http: httpClient}, nil
}

func roomPath(room string) string { return "/v1/rooms/" + url.PathEscape(room) }

func (c *client) close() { c.http.CloseIdleConnections() }

// A refusal is an error of the server API, or a failure to get a response.
type refusal struct {
	Code         protocol.Code `json:"code"`
	Message      string        `json:"message"`
	Temporary    bool          `json:"temporary"`
	RetryAfterMS int64         `json:"retry_after_ms"`
}

func (r *refusal) Error() string {
	switch r.Code {
	case protocol.OK: // there is no code, because the error does not come from the server API
		return r.Message
	case protocol.TokenInvalid:
		return printable(r.Message) + `; pass a back end's token with --token-file; "barrage token sign" creates one`
	case protocol.RoomFull:
		return r.Code.Name() + ": " + printable(r.Message) + "; raise quota_messages or quota_bytes in its policy"
	default:
		return r.Code.Name() + ": " + printable(r.Message)
	}
}

func (c *client) token() (string, error) {
	token := c.Token.Reveal()
	if c.TokenFile != "" {
		text, err := textfile.ReadFile(c.TokenFile, protocol.MaxToken)
		if err != nil {
			return "", ops.Usagef("--token-file: %w", err)
		}
		token = string(text)
	}
	token = strings.TrimSpace(token)
	if token == "" || strings.ContainsAny(token, " \r\n") {
		return "", ops.Usagef(`a back end's token is needed: pass it with --token-file or --token; "barrage dev" prints one, and "barrage token sign" creates one`)
	}
	return token, nil
}

// request sends a request to a path below the room's URL, and retries after temporary refusals. It passes a response
// with the status 200 to the function read. The method is POST, or GET if body is nil.
func (c *client) request(ctx context.Context, path string, body []byte, read func(*http.Response) error) error {
	for {
		token, err := c.token()
		if err != nil {
			return err
		}
		err = c.try(ctx, c.path+path, token, body, read)
		r, ok := errors.AsType[*refusal](err)
		if !ok {
			return err
		}
		if err := c.wait(ctx, r); err != nil {
			return err
		}
	}
}

func (c *client) try(ctx context.Context, path, token string, body []byte, read func(*http.Response) error) error {
	method := http.MethodGet
	if body != nil {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(ctx, method, c.Server+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json")

	res, err := c.http.Do(req)
	if err != nil {
		return &refusal{Temporary: c.reached, Message: fmt.Sprintf("cannot reach %s: %v; check that it is running, or choose another edge with --server", c.Server, cmp.Or(errors.Unwrap(err), err))}
	}
	defer func() { _ = res.Body.Close() }()

	c.reached = true
	if res.StatusCode == http.StatusOK {
		return read(res)
	}

	r := &refusal{}
	if json.NewDecoder(io.LimitReader(res.Body, maxResponse)).Decode(r) != nil || r.Code == protocol.OK {
		return &refusal{
			Temporary: res.StatusCode == http.StatusTooManyRequests || res.StatusCode >= http.StatusBadGateway, // from a proxy
			Message:   fmt.Sprintf("%s responded with %s; --server must be the address of an edge's server API (listen.api)", c.Server, printable(res.Status)),
		}
	}
	return r
}

// post sends an import or copy request, with retries, and decodes its JSON response into out.
func (c *client) post(ctx context.Context, path string, body []byte, out any) error {
	return c.request(ctx, path, body, func(res *http.Response) error {
		text, err := io.ReadAll(io.LimitReader(res.Body, maxResponse))
		if err != nil {
			return &refusal{Temporary: true, Message: fmt.Sprintf("read the response from %s: %v", c.Server, err)}
		}
		// Both routes always return the field "imported". Without it, some other server has responded.
		if !bytes.Contains(text, []byte(`"imported"`)) || json.Unmarshal(text, out) != nil {
			return fmt.Errorf("the response from %s is not from Barrage's server API; check --server", c.Server)
		}
		return nil
	})
}

var errInterrupted = errors.New("interrupted")

// wait pauses before a retry. It returns an error if the refusal is final, or has lasted too long.
func (c *client) wait(ctx context.Context, r *refusal) error {
	if c.stalledSince.IsZero() {
		c.stalledSince = time.Now()
		c.backoff = 0
	}
	switch {
	case ctx.Err() != nil:
		return errInterrupted
	case !r.Temporary:
		return r
	case time.Since(c.stalledSince) >= c.Timeout:
		return fmt.Errorf("no progress for %s: %w", human.Duration(c.Timeout), r)
	}

	c.call.Progressf("retrying: %v", r)
	c.backoff = min(max(2*c.backoff, minBackoff), maxBackoff)
	select {
	case <-ctx.Done():
		return errInterrupted
	case <-time.After(min(max(c.backoff, time.Duration(r.RetryAfterMS)*time.Millisecond), c.Timeout)):
		return nil
	}
}

// progressed restarts the timeout.
func (c *client) progressed() { c.stalledSince = time.Time{} }
