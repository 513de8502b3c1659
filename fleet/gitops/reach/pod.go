package reach

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/httpstream" //nolint:staticcheck // client-go returns these types
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/transport/spdy"
)

// maxErrorText limits the error text of a kubelet, in bytes.
const maxErrorText = 1 << 10

// A Port is one connection to a port of a pod.
type Port struct {
	io.ReadWriter
	failure io.Reader // the stream on which the kubelet reports errors
	conn    httpstream.Connection
	unwatch func() bool // stops the callback that closes conn when the context ends
}

// OpenPort connects through the API server and the pod's kubelet, as kubectl port-forward
// does. NetworkPolicies do not apply, because the connection comes from inside the pod.
// It succeeds even if nothing listens on the port: then reading fails; see Cause.
// The connection ends with ctx.
func OpenPort(ctx context.Context, cfg *rest.Config, namespace, pod string, port int) (*Port, error) {
	api, _, err := rest.DefaultServerUrlFor(cfg)
	if err != nil {
		return nil, err
	}
	dialer, err := newDialer(cfg, api.JoinPath("api/v1/namespaces", namespace, "pods", pod, "portforward"))
	if err != nil {
		return nil, err
	}

	type outcome struct {
		port *Port
		err  error
	}
	opened := make(chan outcome, 1)
	go func() { // neither the handshake nor the wait for a stream can be cancelled
		conn, _, err := dialer.Dial(portforward.PortForwardProtocolV1Name)
		if err != nil {
			opened <- outcome{err: withRemedy(err, "get and create on pods/portforward", namespace)}
			return
		}
		p, err := openStreams(ctx, conn, port)
		opened <- outcome{p, err}
	}()

	select {
	case o := <-opened:
		return o.port, o.err
	case <-ctx.Done():
		return nil, ctx.Err() // which also closes a connection that comes later
	}
}

// openStreams opens the two streams of a forwarded port: one for the kubelet's errors, and one for the data.
// It closes conn after an error, and when ctx ends.
func openStreams(ctx context.Context, conn httpstream.Connection, port int) (*Port, error) {
	p := &Port{conn: conn, unwatch: context.AfterFunc(ctx, func() { _ = conn.Close() })}

	header := http.Header{}
	header.Set(corev1.PortHeader, strconv.Itoa(port))
	header.Set(corev1.PortForwardRequestIDHeader, "0")
	header.Set(corev1.StreamType, corev1.StreamTypeError)
	failure, err := conn.CreateStream(header)
	if err == nil {
		_ = failure.Close() // we send no errors
		p.failure = failure
		header.Set(corev1.StreamType, corev1.StreamTypeData)
		p.ReadWriter, err = conn.CreateStream(header)
	}

	if err != nil {
		_ = p.Close()
		return nil, fmt.Errorf("forward to port %d: %w", port, err)
	}
	return p, nil
}

// Cause replaces an early end of the data by the kubelet's reason, if it gave one.
func (p *Port) Cause(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) { // the kubelet has closed both streams
		if why, _ := io.ReadAll(io.LimitReader(p.failure, maxErrorText)); len(why) > 0 {
			return errors.New(strings.Join(strings.Fields(string(why)), " "))
		}
	}
	return err
}

// Close ends the connection.
func (p *Port) Close() error {
	p.unwatch()
	return p.conn.Close()
}

// newDialer returns a dialer of connections to a pod. Each of their streams is a connection to one port.
func newDialer(cfg *rest.Config, pod *url.URL) (httpstream.Dialer, error) {
	tunnel, err := portforward.NewSPDYOverWebsocketDialer(pod, cfg)
	if err != nil {
		return nil, err
	}
	transport, upgrader, err := spdy.RoundTripperFor(cfg)
	if err != nil {
		return nil, err
	}

	// Some proxies in front of API servers do not support WebSocket.
	plain := spdy.NewDialer(statusKeeper{upgrader}, &http.Client{Transport: transport}, http.MethodPost, pod)
	return portforward.NewFallbackDialer(tunnel, plain, func(error) bool { return true }), nil
}

// A statusKeeper keeps the HTTP status of a refusal, of which client-go passes on only the text.
type statusKeeper struct{ spdy.Upgrader }

func (k statusKeeper) NewConnection(res *http.Response) (httpstream.Connection, error) {
	conn, err := k.Upgrader.NewConnection(res)
	if err != nil && (res.StatusCode == http.StatusForbidden || res.StatusCode == http.StatusUnauthorized) {
		err = &apierrors.StatusError{ErrStatus: metav1.Status{Code: int32(res.StatusCode), Message: err.Error()}}
	}
	return conn, err
}
