// Package adapter is an external metrics API server for Kubernetes. A
// HorizontalPodAutoscaler reads the predicted load from it, and needs neither
// Prometheus nor KEDA. A cluster can have only one such server (kedacore/keda#470),
// so it is off by default.
//
// It implements the part of Kubernetes' protocol for such servers that its API server
// and kubectl use: discovery, OpenAPI, and authorisation by the cluster.
package adapter

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/barrage-im/barrage/predictor/kubeconf"
	"github.com/barrage-im/barrage/protocol/peer/httpserver"
)

// The metrics: the load for which capacity is needed, and the current load.
const (
	MetricName = "barrage_predicted_load"
	LoadName   = "barrage_load"
)

// RegionLabel selects a region.
const RegionLabel = "region"

// Limits of the server.
const (
	maxRequests = 100       // at the same time
	maxHeader   = 128 << 10 // bytes; a user may be in a thousand groups
	maxURL      = 8 << 10   // bytes; this also limits the selector
	maxLoad     = 1e15      // loads are served in thousandths, which must fit into an int64

	headerWithin  = 10 * time.Second // TLS and a request's headers
	requestWithin = 30 * time.Second // the whole request; Kubernetes is called at most twice, for up to requestTimeout each time
	idleWithin    = 2 * time.Minute  // longer than the API server keeps a connection, so that the API server closes it
	closeWithin   = 5 * time.Second
)

// Config of the server.
type Config = kubeconf.Adapter

// Published has the values that an autoscaler currently gets. Its functions are safe
// for concurrent use and never block.
type Published struct {
	Predicted func() float64 // 0: no influence on the autoscaler
	// Load returns the load of the newest sample. If known is false, no sample is
	// recent enough. The autoscaler then gets an error, so that it does not scale
	// down.
	Load func() (load float64, known bool)
}

// A Server answers the Kubernetes API server's aggregator.
type Server struct {
	listener   net.Listener
	http       *http.Server
	authoriser *authoriser // nil: every client may read the metrics
}

// Listen opens the listener. Serve serves requests.
func Listen(ctx context.Context, cfg Config, region string, published Published, log *slog.Logger) (*Server, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}

	secure, err := certificate(cfg, log)
	if err != nil {
		return nil, fmt.Errorf("external metrics: %w", err)
	}
	var auth *authoriser
	if !cfg.Open {
		if auth, err = newAuthoriser(ctx, cfg.Kubeconfig, log); err != nil {
			return nil, fmt.Errorf("external metrics: %w", err)
		}
	}

	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", cfg.Listen)
	if err != nil {
		return nil, fmt.Errorf("external metrics listener: %w", err)
	}

	log.Info("external metrics listener", "address", ln.Addr().String(), "open", cfg.Open)
	server := httpserver.New(newHandler(auth, metrics{region, published}), httpserver.Options{
		Log: log, FaultLevel: slog.LevelDebug, TLS: secure,
		OnlyHTTP1:      true, // so that each connection has only one request at a time
		MaxHeaderBytes: maxHeader, ReadHeaderTimeout: headerWithin, ReadTimeout: requestWithin, WriteTimeout: requestWithin, IdleTimeout: idleWithin,
	})
	return &Server{listener: ln, authoriser: auth, http: server}, nil
}

// Addr returns the address of the listener.
func (s *Server) Addr() net.Addr { return s.listener.Addr() }

// Serve serves requests until ctx ends, then waits for the running ones. It may be
// called once.
func (s *Server) Serve(ctx context.Context) error {
	inner, cancel := context.WithCancel(ctx)
	var following sync.WaitGroup
	defer following.Wait()
	defer cancel()
	if s.authoriser != nil {
		following.Go(func() { s.authoriser.follow(inner) })
	}

	served := make(chan error, 1)
	go func() { served <- s.http.ServeTLS(s.listener, "", "") }()
	select {
	case err := <-served:
		return fmt.Errorf("serve external metrics: %w", err)
	case <-ctx.Done():
	}

	closing, stop := context.WithTimeout(context.WithoutCancel(ctx), closeWithin)
	defer stop()
	if s.http.Shutdown(closing) != nil {
		_ = s.http.Close() // the remaining requests have had enough time
	}
	<-served //nolint:errcheck // always http.ErrServerClosed here
	return nil
}

// Check reads the files that Listen reads. It does not call the API server.
func Check(cfg Config, log *slog.Logger) error {
	if cfg.Listen == "" {
		return nil
	}
	_, err := certificate(cfg, log)
	if err == nil && !cfg.Open {
		_, err = dial(cfg.Kubeconfig)
	}
	if err != nil {
		return fmt.Errorf("external metrics: %w", err)
	}
	return nil
}
