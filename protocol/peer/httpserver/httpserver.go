// Package httpserver builds every HTTP server, so that none of them loses a panic. It opens no listener.
package httpserver

import (
	"cmp"
	"context"
	"crypto/tls"
	"log"
	"log/slog"
	"net/http"
	"strings"
	"time"
)

// Options has what differs between servers. The limits are those of http.Server.
type Options struct {
	// Log gets panics, at error level. nil: slog.Default.
	Log *slog.Logger
	// FaultLevel is the level of what else net/http reports, such as failed TLS handshakes. nil: it is not logged.
	FaultLevel slog.Leveler

	TLS       *tls.Config
	OnlyHTTP1 bool

	ReadHeaderTimeout time.Duration
	ReadTimeout       time.Duration
	WriteTimeout      time.Duration
	IdleTimeout       time.Duration
	MaxHeaderBytes    int
}

// New returns a server that logs panics with their stack, also if its handler is replaced later.
func New(handler http.Handler, o Options) *http.Server {
	server := &http.Server{
		Handler:           handler,
		TLSConfig:         o.TLS,
		ReadHeaderTimeout: o.ReadHeaderTimeout,
		ReadTimeout:       o.ReadTimeout,
		WriteTimeout:      o.WriteTimeout,
		IdleTimeout:       o.IdleTimeout,
		MaxHeaderBytes:    o.MaxHeaderBytes,
		ErrorLog:          log.New(errorLog{o.Log, o.FaultLevel}, "", 0),
	}

	if o.OnlyHTTP1 {
		server.Protocols = new(http.Protocols)
		server.Protocols.SetHTTP1(true)
	}
	return server
}

// An errorLog separates our own bugs from the faults of clients. net/http writes both to one log.
type errorLog struct {
	log        *slog.Logger
	faultLevel slog.Leveler
}

// Write gets one report, such as
//
//	http: panic serving 192.0.2.1:50312: assignment to entry in nil map
//	goroutine 7 [running]:
//	…
func (l errorLog) Write(report []byte) (int, error) {
	logger := cmp.Or(l.log, slog.Default())
	text := strings.TrimSpace(string(report))

	switch {
	case strings.HasPrefix(text, "http: panic serving "), strings.HasPrefix(text, "http2: panic serving "):
		cause, stack, _ := strings.Cut(text, "\n")
		logger.Error("an HTTP handler panicked; please report this bug", "panic", cause, "stack", stack)
	case l.faultLevel != nil:
		logger.Log(context.Background(), l.faultLevel.Level(), "an HTTP connection failed", "error", text)
	}
	return len(report), nil
}
