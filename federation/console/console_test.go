package console_test

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/federation/console"
)

func request(t *testing.T, method, path string) *httptest.ResponseRecorder {
	t.Helper()
	w := httptest.NewRecorder()
	console.Handler().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, path, nil))
	return w
}

func TestConsoleLoadsOnlyOwnResources(t *testing.T) {
	foreign := regexp.MustCompile(`(src|href|url\(|import .*from|fetch)[ =("'` + "`" + `]*(https?:)?//`)
	markup := regexp.MustCompile(`innerHTML|outerHTML|insertAdjacentHTML|document\.write|eval\(`)
	for path, kind := range map[string]string{"/": "text/html", "/main.js": "javascript", "/style.css": "text/css", "/icon.svg": "image/svg"} {
		w := request(t, http.MethodGet, path)
		if w.Code != http.StatusOK || !strings.Contains(w.Header().Get("Content-Type"), kind) {
			t.Errorf("%s: %d, %s", path, w.Code, w.Header().Get("Content-Type"))
		}
		if csp := w.Header().Get("Content-Security-Policy"); !strings.Contains(csp, "default-src 'none'") || strings.Contains(csp, "unsafe") {
			t.Errorf("%s: policy %q", path, csp)
		}
		for what, found := range map[string]string{"refers to elsewhere": foreign.FindString(w.Body.String()), "makes markup of text": markup.FindString(w.Body.String())} {
			if found != "" {
				t.Errorf("%s %s: %s", path, what, found)
			}
		}
	}
	if w := request(t, http.MethodPost, "/"); w.Code != http.StatusMethodNotAllowed {
		t.Errorf("POST / is answered with %d", w.Code)
	}
	if w := request(t, http.MethodGet, "/console.go"); w.Code != http.StatusNotFound {
		t.Errorf("/console.go is answered with %d", w.Code)
	}
}
