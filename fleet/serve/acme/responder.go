package acme

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/net/netutil"

	"github.com/barrage-im/barrage/protocol/peer/httpserver"
)

const (
	maxConnections = 1024     // the port is public, and shares file descriptors with the chat
	maxHeaderBytes = 32 << 10 // enough for a browser's cookies
)

// ChallengePath begins the path of a request for a challenge.
const ChallengePath = "/.well-known/acme-challenge/"

type challenge struct{ token, response string }

// A responder answers the pending challenge, and redirects other requests to HTTPS.
type responder struct {
	domain  string
	pending atomic.Pointer[challenge]
	server  *http.Server
	serving sync.WaitGroup
}

func listen(ctx context.Context, addr, domain string, log *slog.Logger) (*responder, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, fmt.Errorf("acme.listen: %w; stop the program that has the port, or run behind it with --tls proxy", err)
	case errors.Is(err, os.ErrPermission):
		return nil, fmt.Errorf("acme.listen: %w; grant CAP_NET_BIND_SERVICE, as the systemd unit does, or forward port 80 to a port above 1023", err)
	case err != nil:
		return nil, fmt.Errorf("acme.listen: %w; give an address of this machine", err)
	}

	r := &responder{domain: domain}
	r.server = httpserver.New(r, httpserver.Options{
		Log:            log,
		FaultLevel:     slog.LevelWarn,
		ReadTimeout:    requestTimeout,
		WriteTimeout:   requestTimeout,
		MaxHeaderBytes: maxHeaderBytes,
	})
	r.server.SetKeepAlivesEnabled(false)

	r.serving.Go(func() {
		if err := r.server.Serve(netutil.LimitListener(l, maxConnections)); !errors.Is(err, http.ErrServerClosed) {
			log.Error("the listener for ACME challenges has stopped; restart the process", "error", err)
		}
	})
	return r, nil
}

// Challenges returns the handler for ChallengePath on the HTTPS port. A CDN that redirects HTTP to HTTPS sends the CA there.
func (m *Manager) Challenges() http.Handler { return m.responder }

func (r *responder) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	token, ok := strings.CutPrefix(req.URL.Path, ChallengePath)
	if !ok {
		to := url.URL{Scheme: "https", Host: r.domain, Path: req.URL.Path, RawPath: req.URL.RawPath, RawQuery: req.URL.RawQuery}
		http.Redirect(w, req, to.String(), http.StatusPermanentRedirect)
		return
	}

	w.Header().Set("Cache-Control", "no-store") // a CDN must not keep a 404
	c := r.pending.Load()
	if c == nil || c.token != token {
		http.NotFound(w, req)
		return
	}
	_, _ = io.WriteString(w, c.response) // the CA reports a failed validation
}

func (r *responder) close() error {
	defer r.serving.Wait()
	return r.server.Close()
}
