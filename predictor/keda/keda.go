// Package keda serves the predicted and the current load with KEDA's external scaler protocol.
package keda

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"regexp"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol/peer/alive"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// The default names of the forecast and of the current load. A ScaledObject can set other ones.
const (
	MetricName = "barrage_predicted_load"
	LoadName   = "barrage_load"
)

// Limits of a client.
const (
	maxMessage   = 64 << 10 // bytes
	maxStreams   = 256      // for each connection
	maxTarget    = 1e12
	pollInterval = time.Second // how often a stream checks for a change
	closeWithin  = 3 * time.Second
)

// silence sets when the connection of an unresponsive KEDA is closed. KEDA keeps its
// connections between two requests, which are half a minute apart by default.
var silence = alive.Limits{Quiet: time.Minute, Wait: 10 * time.Second}

// Published has the values that an autoscaler gets. The functions are safe for concurrent use and
// never block.
type Published struct {
	Predicted func() float64 // 0 has no influence on the autoscaler
	Load      func() (load float64, known bool)
}

// A Server serves requests of KEDA.
type Server struct {
	UnimplementedExternalScalerServer

	region   string
	load     Published
	log      *slog.Logger
	listener net.Listener
	grpc     *grpc.Server
	stop     chan struct{}
	requests *prometheus.CounterVec
}

// Listen opens the listener. Serve serves requests.
func Listen(ctx context.Context, cfg Config, region string, load Published, log *slog.Logger, reg prometheus.Registerer) (*Server, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}

	s := &Server{region: region, load: load, log: log, stop: make(chan struct{})}
	s.requests = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "barrage_predictor_keda_requests_total", Help: "Requests of KEDA, by method and code."}, []string{"method", "code"})
	s.startCounters()
	if err := reg.Register(s.requests); err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}

	creds := insecure.NewCredentials()
	if cfg.Cert != "" {
		secure, err := tlsConfig(cfg, log)
		if err != nil {
			return nil, err
		}
		creds = credentials.NewTLS(secure)
	}

	var err error
	if s.listener, err = new(net.ListenConfig).Listen(ctx, "tcp", cfg.Listen); err != nil {
		return nil, fmt.Errorf("KEDA listener: %w", err)
	}

	s.grpc = grpc.NewServer(
		grpc.Creds(alive.Credentials(creds, silence)),
		grpc.MaxRecvMsgSize(maxMessage), grpc.MaxSendMsgSize(maxMessage), grpc.MaxConcurrentStreams(maxStreams),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: alive.Never}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 10 * time.Second, PermitWithoutStream: true}),
		grpc.UnaryInterceptor(s.countUnary), grpc.StreamInterceptor(s.countStream),
	)
	RegisterExternalScalerServer(s.grpc, s)
	log.Info("KEDA listener", "address", s.listener.Addr().String(), "tls", cfg.Cert != "")
	return s, nil
}

// tlsConfig returns the TLS configuration. It reads the files again for every connection,
// so that renewed certificates and CAs are used.
func tlsConfig(cfg Config, log *slog.Logger) (*tls.Config, error) {
	cert, err := pki.OpenServing(cfg.Cert, cfg.Key, log)
	if err != nil {
		return nil, fmt.Errorf("cert and key: %w", err)
	}

	read := func() (*tls.Config, error) {
		c := &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: cert.Newest, NextProtos: []string{"h2"}}
		if cfg.ClientCA != "" {
			roots, err := pki.LoadRoots(cfg.ClientCA)
			if err != nil {
				return nil, fmt.Errorf("client_ca: %w", err)
			}
			c.ClientCAs = roots
			c.ClientAuth = tls.RequireAndVerifyClientCert
		}
		return c, nil
	}

	c, err := read()
	if err != nil {
		return nil, err
	}
	c.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return read() }
	return c, nil
}

// Addr returns the address of the listener.
func (s *Server) Addr() net.Addr { return s.listener.Addr() }

// Serve serves requests until ctx ends, then closes all connections. It may be
// called once.
func (s *Server) Serve(ctx context.Context) error {
	served := make(chan error, 1)
	go func() { served <- s.grpc.Serve(s.listener) }()
	select {
	case err := <-served:
		return fmt.Errorf("serve KEDA: %w", err)
	case <-ctx.Done():
	}

	close(s.stop) // this ends the streams
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		s.grpc.GracefulStop()
	}()
	select {
	case <-stopped:
	case <-time.After(closeWithin):
		s.grpc.Stop()
		<-stopped
	}

	if err := <-served; err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return fmt.Errorf("serve KEDA: %w", err)
	}
	return nil
}

// IsActive is true while the trigger's metric is above 0. KEDA then keeps at least one
// pod.
func (s *Server) IsActive(_ context.Context, ref *ScaledObjectRef) (*IsActiveResponse, error) {
	t, err := s.target(ref)
	if err != nil {
		return nil, err
	}
	load, err := s.value(t)
	if err != nil {
		return nil, err
	}
	return &IsActiveResponse{Result: load > 0}, nil
}

// StreamIsActive sends the value of IsActive as soon as it is known, and whenever it changes.
func (s *Server) StreamIsActive(ref *ScaledObjectRef, out grpc.ServerStreamingServer[IsActiveResponse]) error {
	t, err := s.target(ref)
	if err != nil {
		return err
	}

	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for hasSent, lastSent := false, false; ; {
		load, loadErr := s.value(t)
		if isActive := load > 0; loadErr == nil && (!hasSent || isActive != lastSent) {
			if err := out.Send(&IsActiveResponse{Result: isActive}); err != nil {
				return err
			}
			hasSent, lastSent = true, isActive
		}

		select {
		case <-out.Context().Done():
			return status.FromContextError(out.Context().Err()).Err()
		case <-s.stop:
			return status.Error(codes.Unavailable, "the predictor is stopping")
		case <-tick.C:
		}
	}
}

// GetMetricSpec only needs the ScaledObject, so that it can always respond. Without a
// response, KEDA would create an autoscaler with wrong metrics (keda#7729).
func (s *Server) GetMetricSpec(_ context.Context, ref *ScaledObjectRef) (*GetMetricSpecResponse, error) {
	t, err := s.target(ref)
	if err != nil {
		return nil, err
	}
	return &GetMetricSpecResponse{MetricSpecs: []*MetricSpec{{MetricName: t.name, TargetSize: t.size.whole(), TargetSizeFloat: float64(t.size)}}}, nil
}

// GetMetrics returns the trigger's metric.
func (s *Server) GetMetrics(_ context.Context, r *GetMetricsRequest) (*GetMetricsResponse, error) {
	t, err := s.target(r.GetScaledObjectRef())
	if err != nil {
		return nil, err
	}
	if requested := r.GetMetricName(); requested != "" && requested != t.name {
		return nil, status.Errorf(codes.InvalidArgument, "metric %q: this trigger has %q; set metricName in its metadata to have another name", requested, t.name)
	}
	load, err := s.value(t)
	if err != nil {
		return nil, err
	}
	return &GetMetricsResponse{MetricValues: []*MetricValue{{MetricName: t.name, MetricValue: load.whole(), MetricValueFloat: float64(load)}}}, nil
}

// value returns a trigger's metric. A missing forecast is 0, so that the other triggers decide. An
// unknown load is an error, because 0 would remove pods that have clients.
func (s *Server) value(t target) (size, error) {
	if !t.current {
		return size(s.load.Predicted()), nil
	}
	load, known := s.load.Load()
	if !known {
		return 0, status.Errorf(codes.Unavailable, "the load of region %s is not known at present; the predictor's log says why", s.region)
	}
	return size(load), nil
}

// size is a number in the two forms that KEDA uses: exact, and rounded up.
type size float64

func (s size) whole() int64 { return int64(math.Ceil(min(float64(s), 1<<62))) }

// target is the configuration in a ScaledObject.
type target struct {
	name    string
	size    size
	current bool // the current load instead of the forecast
}

var nameForm = regexp.MustCompile(`^[a-zA-Z_][a-zA-Z0-9_-]{0,99}$`)

// target reads a trigger's metadata. It ignores scalerAddress and other keys that are
// only for KEDA.
func (s *Server) target(ref *ScaledObjectRef) (target, error) {
	data := ref.GetScalerMetadata()
	bad := func(format string, args ...any) (target, error) {
		return target{}, status.Errorf(codes.InvalidArgument, "ScaledObject %s/%s: "+format, append([]any{ref.GetNamespace(), ref.GetName()}, args...)...)
	}

	t := target{name: MetricName}
	switch metric := data["metric"]; metric {
	case "", "forecast":
	case "load":
		t = target{name: LoadName, current: true}
	default:
		return bad("metric %q: use forecast or load", metric)
	}
	t.name = cmp.Or(data["metricName"], t.name)
	if !nameForm.MatchString(t.name) {
		return bad("metricName %q: use letters, digits, _ and -, 100 at most", t.name)
	}

	if region := data["region"]; region != "" && region != s.region {
		return bad("region %q: this predictor is for region %q; set scalerAddress to the predictor of your region", region, s.region)
	}

	text, ok := data["targetSize"]
	if !ok {
		return bad(`targetSize is missing: put the load that one pod carries into the trigger's metadata, such as targetSize: "2000"`)
	}
	v, err := strconv.ParseFloat(text, 64)
	if err != nil || !(v > 0 && v <= maxTarget) {
		return bad("targetSize %q: use the load that one pod carries, above 0 and %g at most", text, float64(maxTarget))
	}
	t.size = size(v)
	return t, nil
}

func (s *Server) countUnary(ctx context.Context, r any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	response, err := handle(ctx, r)
	s.recordRequest(info.FullMethod, err)
	return response, err
}

func (s *Server) countStream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	err := handle(srv, stream)
	s.recordRequest(info.FullMethod, err)
	return err
}

func (s *Server) recordRequest(method string, err error) {
	s.requests.WithLabelValues(method[len("/"+ExternalScaler_ServiceDesc.ServiceName+"/"):], status.Code(err).String()).Inc()
	if status.Code(err) == codes.InvalidArgument {
		s.log.Warn("refused an invalid request of KEDA", "error", err)
	}
}

// Check reads the files that Listen reads.
func (c Config) Check(log *slog.Logger) error {
	if c.Listen == "" || c.Cert == "" {
		return nil
	}
	if _, err := tlsConfig(c, log); err != nil {
		return fmt.Errorf("keda: %w", err)
	}
	return nil
}
