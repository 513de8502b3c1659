package rest

import (
	"io"
	"net/http"
	"strings"
)

// maxDrained bounds what is read of a body that nobody needs, in bytes. The server's
// ReadTimeout bounds the time.
const maxDrained = 8 << 20

// ServeAndDrain serves a request with h, and then reads the rest of the body. Many
// callers read the response only after they have sent everything. net/http closes a
// connection with more than 256 KiB unread, so they would get a broken connection instead
// of the reason for a refusal.
func ServeAndDrain(w http.ResponseWriter, r *http.Request, h http.HandlerFunc) {
	original := r.Body
	body := &watchedBody{ReadCloser: original}
	r.Body = body
	h(w, r)
	r.Body = original // net/http inspects the original body to decide whether to keep the connection
	// A caller that waits for "100 Continue" sends nothing before the first read.
	if body.begun || !strings.EqualFold(r.Header.Get("Expect"), "100-continue") {
		_, _ = io.CopyN(io.Discard, original, maxDrained) // the caller may have disconnected
	}
}

// A watchedBody knows whether it was read from.
type watchedBody struct {
	io.ReadCloser
	begun bool
}

func (b *watchedBody) Read(p []byte) (int, error) {
	b.begun = true
	return b.ReadCloser.Read(p)
}
