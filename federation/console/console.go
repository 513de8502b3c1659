// Package console is the web page with which operators run a cluster and moderators
// manage rooms. It is an ordinary client of the admin API and has no rights of its own.
// "make gen" builds page/main.js from the TypeScript in web.
package console

import (
	"embed"
	"io/fs"
	"net/http"
)

//go:embed page
var files embed.FS

// policy prevents the page from loading anything from other hosts, running inline
// scripts and turning text into markup.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// Handler serves the page at /.
func Handler() http.Handler {
	static, err := fs.Sub(files, "page")
	if err != nil {
		panic("console: the embedded page is missing") // only possible with a wrong go:embed line
	}

	pages := http.FileServerFS(static)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			http.Error(w, "this is a page; the API is below /v1/", http.StatusMethodNotAllowed)
			return
		}

		w.Header().Set("Content-Security-Policy", policy)
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Referrer-Policy", "no-referrer")
		w.Header().Set("Cross-Origin-Opener-Policy", "same-origin")
		w.Header().Set("Cache-Control", "no-cache")
		pages.ServeHTTP(w, r)
	})
}
