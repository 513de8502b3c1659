package serve

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const webDir = "../e2e/web"

// needBrowser returns the path of Chromium.
func needBrowser(t *testing.T) string {
	need.Program(t, "node")
	need.Program(t, "certutil")
	need.NPM(t, webDir)
	return need.Program(t, cmp.Or(os.Getenv("CHROMIUM"), "chromium"), "chromium-browser", "google-chrome")
}

// chatInBrowser serves a page and a token on the site, and chats on it in a Chromium that trusts rootFile.
func chatInBrowser(t *testing.T, page, token, rootFile string) {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", bridgeAddress+":443")
	succeed(t, err)
	site := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/chat-token" {
			fmt.Fprintln(w, token)
			return
		}
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprint(w, page)
	}))
	succeed(t, site.Listener.Close())
	site.Listener = listener
	site.StartTLS()
	defer site.Close()
	siteKey := sha256.Sum256(site.Certificate().RawSubjectPublicKeyInfo)

	home := t.TempDir()
	store := filepath.Join(home, ".pki", "nssdb")
	succeed(t, os.MkdirAll(store, 0o700))
	execute(t, "certutil", "-d", "sql:"+store, "-N", "--empty-password")
	execute(t, "certutil", "-d", "sql:"+store, "-A", "-n", "Pebble", "-t", "C,,", "-i", rootFile)

	t.Log(execute(t, "env", "-C", webDir, "HOME="+home, "CHROMIUM="+needBrowser(t),
		"SITE=https://"+siteDomain, "SITE_KEY="+base64.StdEncoding.EncodeToString(siteKey[:]),
		"node", "production-guide.ts"))
}
