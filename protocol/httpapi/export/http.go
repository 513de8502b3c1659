package export

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol"
)

// Limits of the downloads of one process.
const (
	maxDownloads = 32 // at once; each buffers a page of history, which is up to 1 MB as text
	maxOfUser    = 8
	// pageWriteTimeout is how long a reader may take for one page.
	pageWriteTimeout = 30 * time.Second
)

// HeaderMissing names the response header that carries Export.MissingBefore, if that is not 0.
const HeaderMissing = "Barrage-Missing-Before"

// Summary describes the route for an OpenAPI document.
const Summary = "Stream a room's messages of a span of time. The header " + HeaderMissing +
	" says that the beginning may have left the history. An export that is cut ends with a line that says so, and its connection is aborted."

// Downloads limits the exports that run at once. The zero value is ready to use.
type Downloads struct {
	mu     sync.Mutex // guards the fields below
	byUser map[string]int
	total  int
}

// Open opens an export for a user. The export counts towards the limits until Download.Send returns, so the caller must
// call Send.
func (d *Downloads) Open(ctx context.Context, user string, read Read, q Query) (*Download, error) {
	if !d.enter(user) {
		return nil, &protocol.Error{
			Code: protocol.RateLimited, RetryAfter: 1000,
			Message: fmt.Sprintf("too many exports are running: the limit is %d for a user, and %d in all; wait until one ends", maxOfUser, maxDownloads),
		}
	}

	e, err := Open(ctx, read, q)
	if err != nil {
		d.leave(user)
		return nil, err
	}
	return &Download{e, func() { d.leave(user) }}, nil
}

func (d *Downloads) enter(user string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.total >= maxDownloads || d.byUser[user] >= maxOfUser {
		return false
	}

	if d.byUser == nil {
		d.byUser = map[string]int{}
	}
	d.byUser[user]++
	d.total++
	return true
}

func (d *Downloads) leave(user string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.total--
	d.byUser[user]--
	if d.byUser[user] == 0 {
		delete(d.byUser, user)
	}
}

// A Download is an export as the response to a request. It implements rest.Download.
type Download struct {
	export *Export
	leave  func()
}

// MediaTypes lists the types that a download may have.
func (*Download) MediaTypes() []string {
	return []string{formats[JSONLines].mediaType, formats[CSV].mediaType, formats[XML].mediaType}
}

// Send streams the export, for as long as the reader keeps up. If the export fails halfway, it is too late to change
// the HTTP status. Send then aborts the response, which HTTP clients report as an error.
func (d *Download) Send(w http.ResponseWriter, r *http.Request) {
	defer d.leave()
	e := d.export
	h := w.Header()
	h.Set("Content-Type", e.format.mediaType+"; charset=utf-8")
	h.Set("Content-Disposition", `attachment; filename="`+e.fileName()+`"`)
	h.Set("X-Accel-Buffering", "no") // or nginx would store the export on its disk
	if e.MissingBefore != 0 {
		h.Set(HeaderMissing, strconv.FormatUint(e.MissingBefore, 10))
	}
	if r.Method == http.MethodHead {
		return
	}

	out := pacedWriter{w, http.NewResponseController(w)}
	if e.Write(r.Context(), out) != nil {
		panic(http.ErrAbortHandler)
	}
	_ = out.control.SetWriteDeadline(time.Now().Add(pageWriteTimeout)) // for the end of the body
}

// fileName returns a name that needs no escaping in a header, a shell or a file system.
func (e *Export) fileName() string {
	room := strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r == '-' {
			return r
		}
		return '_'
	}, e.query.Room)
	if e.MissingBefore != 0 {
		room += fmt.Sprint("-from-message-", e.MissingBefore)
	}
	if e.format.commentsOnly {
		return "comments-" + room + "." + e.format.extension
	}
	return "messages-" + room + "." + e.format.extension
}

// A pacedWriter gives each write its own deadline, in place of the server's for the whole response.
type pacedWriter struct {
	w       http.ResponseWriter
	control *http.ResponseController
}

func (p pacedWriter) Write(page []byte) (int, error) {
	_ = p.control.SetWriteDeadline(time.Now().Add(pageWriteTimeout)) // a writer without deadlines has none to lift
	n, err := p.w.Write(page)
	if err == nil {
		err = p.control.Flush()
	}
	if err == nil { // HTTP/2 ends the stream at the deadline even while nothing is written
		_ = p.control.SetWriteDeadline(time.Time{})
	}
	return n, err
}
