package location

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/outbound"
)

const (
	// downloadStall is for how long a server may send nothing.
	downloadStall    = time.Minute
	dialTimeout      = 30 * time.Second
	handshakeTimeout = 10 * time.Second
)

var errStalled = fmt.Errorf("the server has sent nothing for %s", downloadStall)

func isURL(name string) bool { return strings.Contains(name, "://") }

func checkScheme(name string) error {
	if u, err := url.Parse(name); isURL(name) && !IsBucket(name) && (err != nil || u.Scheme != "https" && u.Scheme != "http") {
		return errors.New("only valid s3, https and http URLs are supported: use s3://BUCKET/PREFIX/, a signed URL, or - with a pipe to or from your storage's own tool")
	}
	return nil
}

// Public returns the name of a target or a source without a URL's signature and password.
func Public(name string) string {
	if IsBucket(name) {
		if _, err := parseBucket(name); err != nil {
			return bucketScheme + "…"
		}
		return name
	}
	if u, err := url.Parse(name); isURL(name) && err == nil {
		return u.Scheme + "://" + u.Host + u.EscapedPath()
	}
	return name
}

// Overwrites reports whether the target is the URL of one object, so that each backup replaces the previous one.
func (t Target) Overwrites() bool {
	u, err := url.Parse(t.Name)
	return err == nil && isURL(t.Name) && !IsBucket(t.Name) && u.Path != "" && !strings.HasSuffix(u.Path, "/")
}

// put uploads from a temporary file, because object storage wants to know the size first. So only a complete backup is sent.
func (t Target) put(ctx context.Context, name string, write func(io.Writer) error) (string, error) {
	f, err := os.CreateTemp("", partialFiles)
	if err != nil {
		return "", fmt.Errorf("%w; an upload needs space for the backup in TMPDIR", err)
	}
	defer func() { _ = f.Close() }()

	// The open file is unlinked first, so that a killed process leaves nothing behind.
	if err := errors.Join(os.Remove(f.Name()), write(newReserveWriter(f))); err != nil {
		return "", err
	}
	size, err := f.Seek(0, io.SeekCurrent)
	if err != nil {
		return "", err
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPut, t.Name, progressReader{io.NewSectionReader(f, 0, size), t.Progress})
	if err != nil {
		return "", err
	}
	if !t.Overwrites() {
		req.URL = req.URL.JoinPath("/", name)
	}
	req.ContentLength = size
	req.Header.Set("X-Ms-Blob-Type", "BlockBlob") // Azure demands it, and others ignore it

	// A redirected PUT would become a GET, and its response would look like success.
	client := outbound.NewClient(urlOptions(t.Network))
	return Public(req.URL.String()), request(client, req, func(io.Reader) error { return nil })
}

// urlOptions returns the options of a client for one transfer.
func urlOptions(network *outbound.Network) outbound.Options {
	return outbound.Options{
		Network:              network,
		ProxyFromEnvironment: true,
		HTTP2:                true,
		DialTimeout:          dialTimeout,
		TLSHandshakeTimeout:  handshakeTimeout,
	}
}

// withStallTimeout returns a context that ends when progress has not been called for downloadStall.
func withStallTimeout(parent context.Context) (_ context.Context, progress, cancel func()) {
	ctx, cancelWithCause := context.WithCancelCause(parent)
	stall := time.AfterFunc(downloadStall, func() { cancelWithCause(errStalled) })

	progress = func() { stall.Reset(downloadStall) }
	cancel = func() {
		stall.Stop()
		cancelWithCause(nil)
	}
	return ctx, progress, cancel
}

func download(ctx context.Context, address string, network *outbound.Network, read func(io.Reader) error) error {
	ctx, progress, cancel := withStallTimeout(ctx)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}

	options := urlOptions(network)
	options.FollowRedirects = true
	return request(outbound.NewClient(options), req, func(body io.Reader) error {
		return read(progressReader{body, progress})
	})
}

// errorCode finds the cause in a response of object storage. The rest of the response may repeat the signature.
var errorCode = regexp.MustCompile(`<Code>(\w+)</Code>`)

// request sends req, and passes the body of a successful response to read.
func request(client *http.Client, req *http.Request, read func(io.Reader) error) (err error) {
	defer client.CloseIdleConnections()
	defer func() {
		// A url.Error has the whole URL, including its secret signature, so keep only the cause.
		if withURL, ok := errors.AsType[*url.Error](err); ok {
			err = withURL.Err
		}
		if err != nil {
			err = fmt.Errorf("%s %s: %w", req.Method, Public(req.URL.String()), err)
		}
	}()

	res, err := client.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	if res.StatusCode/100 == 2 {
		return read(res.Body)
	}

	cause := http.StatusText(res.StatusCode)
	body, _ := io.ReadAll(io.LimitReader(res.Body, 4<<10))
	if m := errorCode.FindSubmatch(body); m != nil {
		cause = string(m[1])
	}
	return fmt.Errorf("status %d, %s: check that the URL is the final one, is signed for %s, and has not expired", res.StatusCode, cause, req.Method)
}
