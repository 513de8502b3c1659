package edgenode

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	js "github.com/barrage-im/barrage/protocol/js"
)

var script = string(js.Bundle)

func request(t *testing.T, method string, header ...string) *httptest.ResponseRecorder {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), method, sdkPath, nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	serveSDK(js.Bundle, js.BundleGzip).ServeHTTP(w, r)
	return w
}

func body(t *testing.T, from io.Reader) string {
	t.Helper()
	b, err := io.ReadAll(from)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestAnyPageMayImportSDK(t *testing.T) {
	res := request(t, http.MethodGet, "Origin", "https://elsewhere.example")
	for name, want := range map[string]string{
		"Access-Control-Allow-Origin": "*", "Cross-Origin-Resource-Policy": "cross-origin",
		"Content-Type": "text/javascript; charset=utf-8", "X-Content-Type-Options": "nosniff",
		"Cache-Control": "public, max-age=300", "Vary": "Accept-Encoding", "Content-Encoding": "",
	} {
		if got := res.Header().Get(name); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	if got := body(t, res.Body); res.Code != http.StatusOK || got != script {
		t.Errorf("%d: %.100q", res.Code, got)
	}
}

func TestSDKIsCompressedIfAccepted(t *testing.T) {
	for accept, want := range map[string]bool{
		"gzip, deflate, br, zstd": true, "br;q=1, GZIP ; q=0.5": true, "": false, "br": false, "gzip;q=0": false, "gzip; q=0, br": false,
	} {
		res := request(t, http.MethodGet, "Accept-Encoding", accept)
		if got := res.Header().Get("Content-Encoding") == "gzip"; got != want {
			t.Errorf("%q: compressed %t", accept, got)
		}
		var from io.Reader = res.Body
		if want {
			zip, err := gzip.NewReader(res.Body)
			if err != nil {
				t.Fatal(err)
			}
			from = zip
		}
		if got := body(t, from); got != script {
			t.Errorf("%q: %.100q", accept, got)
		}
	}
}

func TestChatElementDownloadSize(t *testing.T) {
	const maxBytes = 37_000

	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, chatPath, nil)
	r.Header.Set("Accept-Encoding", "gzip")
	res := httptest.NewRecorder()
	serveSDK(js.Chat, js.ChatGzip).ServeHTTP(res, r)

	size := res.Body.Len()
	t.Logf("%s: %d bytes", chatPath, size)
	if res.Code != http.StatusOK || size >= maxBytes {
		t.Errorf("got status %d and %d bytes, want 200 and fewer than %d", res.Code, size, maxBytes)
	}

	zip, err := gzip.NewReader(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	if body(t, zip) != string(js.Chat) {
		t.Error("the download differs from chat.js; run: make gen")
	}
}

func TestSDKIsNotSentTwice(t *testing.T) {
	for _, accept := range []string{"", "gzip"} {
		tag := request(t, http.MethodGet, "Accept-Encoding", accept).Header().Get("ETag")
		again := request(t, http.MethodGet, "Accept-Encoding", accept, "If-None-Match", tag)
		if len(tag) < 10 {
			t.Errorf("%q: tag: got %d, want at least 10: %+v", accept, len(tag), tag)
		}
		if again.Code != http.StatusNotModified {
			t.Errorf("%q: again.Code: got %v, want %v", accept, again.Code, http.StatusNotModified)
		}
		if got := body(t, again.Body); got != "" {
			t.Errorf("%q: body: got %q, want %q", accept, got, "")
		}
	}
	part := request(t, http.MethodGet, "Accept-Encoding", "gzip", "Range", "bytes=0-5")
	if got := body(t, part.Body); part.Code != http.StatusPartialContent || got != script[:6] {
		t.Errorf("a range of the file: %d %q", part.Code, got)
	}
}

func TestSDKIsOnlyRead(t *testing.T) {
	if res := request(t, http.MethodHead); res.Code != http.StatusOK || body(t, res.Body) != "" {
		t.Errorf("HEAD: %d", res.Code)
	}
	res := request(t, http.MethodPost)
	text := body(t, res.Body)
	if res.Code != http.StatusMethodNotAllowed {
		t.Errorf("res.Code: got %v, want %v", res.Code, http.StatusMethodNotAllowed)
	}
	if !strings.Contains(text, "use GET") {
		t.Errorf("text: got %q, want it to contain %q", text, "use GET")
	}
	if got := res.Header().Get("Allow"); got != "GET, HEAD" {
		t.Errorf("res.Header().Get(Allow): got %q, want %q", got, "GET, HEAD")
	}
}
