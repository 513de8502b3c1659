package tracks

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/barrage-im/barrage/protocol/httpapi/rest"
)

// A response is a finished body. It never changes.
type response struct {
	zipped []byte // only this form is kept, because every browser accepts it
	size   int    // before compression
	tag    string // a hash of the body in quotes, so it is the same on all edges
}

// zippers are reused because each has about 1 MB.
var zippers = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

func newResponse(body []byte) *response {
	var compressed bytes.Buffer
	zip, _ := zippers.Get().(*gzip.Writer)
	defer zippers.Put(zip)
	zip.Reset(&compressed)
	_, _ = zip.Write(body) // a buffer never fails
	_ = zip.Close()

	sum := sha256.Sum256(body)
	return &response{zipped: bytes.Clone(compressed.Bytes()), size: len(body), tag: `"` + hex.EncodeToString(sum[:12]) + `"`}
}

// send writes the response, or 304 if the client has it. Write errors mean that the client has disconnected.
func (resp *response) send(w http.ResponseWriter, r *http.Request, contentType string, public bool) {
	h := w.Header()
	h.Set("Vary", "Accept-Encoding")
	h.Set("Etag", "W/"+resp.tag) // weak, because both encodings have it
	if public {
		h.Set("Cache-Control", "public, max-age=0, s-maxage="+cdnMaxAge+", must-revalidate")
	} else {
		h.Set("Cache-Control", "private, no-cache") // so the token is checked each time
	}

	if knownTags := r.Header.Get("If-None-Match"); knownTags == "*" || strings.Contains(knownTags, resp.tag) {
		w.WriteHeader(http.StatusNotModified)
		return
	}

	h.Set("Content-Type", contentType)
	if rest.TakesGzip(r) {
		h.Set("Content-Encoding", "gzip")
		h.Set("Content-Length", strconv.Itoa(len(resp.zipped)))
		_, _ = w.Write(resp.zipped)
		return
	}
	h.Set("Content-Length", strconv.Itoa(resp.size))
	if r.Method != http.MethodHead {
		resp.unzip(w)
	}
}

func (resp *response) unzip(w io.Writer) {
	if plain, err := gzip.NewReader(bytes.NewReader(resp.zipped)); err == nil {
		_, _ = io.CopyN(w, plain, int64(resp.size))
	}
}

func (resp *response) body() []byte {
	plain := bytes.NewBuffer(make([]byte, 0, resp.size+bytes.MinRead))
	resp.unzip(plain)
	return plain.Bytes()
}
