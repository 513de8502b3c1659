// Package ops gives every Barrage process its operational interface: structured logs, signals,
// and a separate ops listener with health, readiness, metrics and profiles. It does not depend on
// rooms, edges or core. The folders below it contain what else our own processes share. None of them is API.
package ops

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/barrage-im/barrage/protocol/peer/httpserver"
)

const (
	headerTimeout = 5 * time.Second // scrapers and probes send their headers immediately
	headerBytes   = 16 << 10
	idleTimeout   = 2 * time.Minute
	closeTimeout  = 2 * time.Second // time for a running scrape to finish
	maxScrapes    = 4               // concurrent; further ones are refused with 503
)

// Config of the ops listener.
type Config struct {
	Listen string `yaml:"listen" value:"HOST:PORT" help:"address that serves /healthz, /readyz, /metrics and /debug/pprof; empty or \"off\": no ops listener"`
	// Exemplars changes the format of whole numbers in labels: le="1" becomes le="1.0",
	// which is a different series for Prometheus 2.
	Exemplars bool `yaml:"exemplars" help:"add trace ids to the latency histograms in /metrics, for scrapers that support OpenMetrics"`
}

// Validate returns an error for an invalid address.
func (c Config) Validate() error {
	if c.off() {
		return nil
	}
	_, port, err := net.SplitHostPort(c.Listen)
	if err == nil {
		_, err = net.ResolveTCPAddr("tcp", ":"+port)
	}
	if err != nil {
		return fmt.Errorf("listen %q: want host:port, such as 127.0.0.1:9090, or off", c.Listen)
	}
	return nil
}

func (c Config) off() bool { return c.Listen == "" || c.Listen == "off" }

// Ops contains a running process's metrics registry, its readiness and, unless it is off,
// its ops listener. All methods may be called by any goroutine.
type Ops struct {
	// Set by Start, never changed.
	registry *prometheus.Registry
	pages    *http.ServeMux
	listener net.Listener // nil when off
	server   *http.Server
	served   chan struct{} // closed when the serving goroutine has returned
	log      *slog.Logger

	mu        sync.Mutex       // guards the fields below
	reported  bool             // SetReady has been called
	reasons   map[string]error // why parts are not ready, by part
	elsewhere error            // why clients should use other endpoints, although the process is ready
}

// Start opens the ops listener, if configured, and serves until Close.
func Start(c Config, log *slog.Logger) (*Ops, error) {
	o := &Ops{
		registry: prometheus.NewRegistry(),
		log:      log,
		reasons:  map[string]error{},
		served:   make(chan struct{}),
	}
	o.pages = o.mux(c.Exemplars)

	build := Version()
	o.registry.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name:        "barrage_build_info",
			Help:        "Always 1; the labels say which build runs.",
			ConstLabels: prometheus.Labels{"version": build.Version, "revision": build.Revision, "go": build.Go},
		}, func() float64 { return 1 }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "barrage_log_lost_lines_total", Help: "Log lines that were lost because the reader of the log was too slow.",
		}, func() float64 { return lostLines(log) }),
	)

	if c.off() {
		close(o.served)
		return o, nil
	}

	ln, err := new(net.ListenConfig).Listen(context.Background(), "tcp", c.Listen)
	if err != nil {
		return nil, fmt.Errorf("%w; set another address with --ops-listen, or off", err)
	}
	o.listener = ln
	o.server = httpserver.New(o.pages, httpserver.Options{
		Log:               log,
		FaultLevel:        slog.LevelDebug,
		ReadHeaderTimeout: headerTimeout,
		MaxHeaderBytes:    headerBytes,
		IdleTimeout:       idleTimeout,
	})

	go func() {
		defer close(o.served)
		if err := o.server.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
			log.Error("ops listener ended", "error", err)
		}
	}()
	log.Info("ops listener", "address", ln.Addr().String())
	return o, nil
}

// Handle adds a page to the ops listener, which requires no credentials.
func (o *Ops) Handle(pattern string, page http.HandlerFunc) { o.pages.Handle(pattern, page) }

// Registry returns the registry for the metrics of the process's parts.
func (o *Ops) Registry() *prometheus.Registry { return o.registry }

// Addr returns the listener's address, or nil if it is off.
func (o *Ops) Addr() net.Addr {
	if o.listener == nil {
		return nil
	}
	return o.listener.Addr()
}

// ErrDraining is a reason for SetReady that concerns new clients only: connected clients
// are still served, and are asked to move. Other reasons may wrap it. /readyz?draining=ok
// ignores it. Kubernetes should use that URL: it sends no new clients to a pod that is
// ending anyway, but it would stop forwarding QUIC packets to a pod that is not ready.
var ErrDraining = errors.New("draining")

// SetReady records why the named part is not ready, or with nil that it is ready. The
// process is ready when every part that was named is ready, and never before the first
// call.
func (o *Ops) SetReady(part string, reason error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.reported = true
	if reason == nil {
		delete(o.reasons, part)
		return
	}
	o.reasons[part] = reason
}

// SetElsewhere records why clients should use other regions although the process is
// ready; nil means that they may connect here. Only /readyz/clients reports it, for
// balancers between regions. It must not fail /readyz, because Kubernetes would then
// treat the process as faulty.
func (o *Ops) SetElsewhere(reason error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.elsewhere = reason
}

// Close stops the listener and waits for it.
func (o *Ops) Close() error {
	if o.server == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	err := o.server.Shutdown(ctx)
	if err != nil { // a profile is still running, or a scraper is slow
		err = o.server.Close()
	}
	<-o.served
	return err
}

func (o *Ops) mux(exemplars bool) *http.ServeMux {
	mux := http.NewServeMux()
	// Liveness depends on no other process: if this one can respond, it is alive.
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte("ok\n"))
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) { o.serveReady(w, r, false) })
	mux.HandleFunc("GET /readyz/clients", func(w http.ResponseWriter, r *http.Request) { o.serveReady(w, r, true) })
	mux.Handle("GET /metrics", promhttp.HandlerFor(o.registry, promhttp.HandlerOpts{
		MaxRequestsInFlight: maxScrapes,
		EnableOpenMetrics:   exemplars,
		ErrorLog:            slog.NewLogLogger(o.log.Handler(), slog.LevelWarn),
	}))

	// There is no cmdline page, because arguments may be confidential.
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/cmdline", http.NotFound)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	return mux
}

// serveReady responds to readiness checks. clients is true for /readyz/clients, which also
// fails when clients should use other endpoints.
func (o *Ops) serveReady(w http.ResponseWriter, r *http.Request, clients bool) {
	drainingIsReady := !clients && r.URL.Query().Get("draining") == "ok"
	response := struct {
		Ready     bool              `json:"ready"`
		Reasons   map[string]string `json:"reasons,omitempty"`
		Elsewhere string            `json:"elsewhere,omitempty"`
	}{Ready: true}

	o.mu.Lock()
	if !o.reported {
		response.Ready = false
		response.Reasons = map[string]string{"process": "starting"}
	}
	for part, reason := range o.reasons {
		if response.Reasons == nil {
			response.Reasons = map[string]string{}
		}
		response.Reasons[part] = reason.Error()
		// Any reason makes the process not ready, except draining if the request has ?draining=ok.
		response.Ready = response.Ready && drainingIsReady && errors.Is(reason, ErrDraining)
	}
	if o.elsewhere != nil {
		response.Elsewhere = o.elsewhere.Error()
	}
	o.mu.Unlock()

	w.Header().Set("Content-Type", "application/json")
	if !response.Ready || clients && response.Elsewhere != "" {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_ = json.NewEncoder(w).Encode(response) // fails only if the client has disconnected
}
