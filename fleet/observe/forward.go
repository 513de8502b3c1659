package observe

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/httpstream" //nolint:staticcheck // client-go returns these types
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/transport/spdy"
)

// get reads a page from a port of a pod, through the API server and the pod's
// kubelet, as kubectl port-forward does. Many control planes can reach nothing else
// in a cluster. NetworkPolicies do not apply, because the request comes from inside
// the pod.
func (c *Cluster) get(ctx context.Context, pod *url.URL, port int, path string) ([]byte, error) {
	conn, err := connect(ctx, c.cfg, pod)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // ends a request that hangs
	header := http.Header{}
	header.Set(corev1.PortHeader, strconv.Itoa(port))
	header.Set(corev1.PortForwardRequestIDHeader, "0")
	header.Set(corev1.StreamType, corev1.StreamTypeError)
	errorStream, err := conn.CreateStream(header)
	if err != nil {
		return nil, fmt.Errorf("forward to port %d: %w", port, err)
	}
	_ = errorStream.Close() // we send no errors
	header.Set(corev1.StreamType, corev1.StreamTypeData)
	stream, err := conn.CreateStream(header)
	if err != nil {
		return nil, fmt.Errorf("forward to port %d: %w", port, err)
	}
	page, err := requestPage(ctx, stream, path)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) { // the kubelet has closed both streams
		if why, _ := io.ReadAll(io.LimitReader(errorStream, maxErrorText)); len(why) > 0 {
			err = errors.New(oneLine(string(why)))
		}
	}
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	return page, err
}

// maxErrorText limits the error text of a kubelet, in bytes.
const maxErrorText = 1 << 10

// connect opens a connection to a pod. Each of its streams is a connection to one
// port.
func connect(ctx context.Context, cfg *rest.Config, pod *url.URL) (httpstream.Connection, error) {
	tunnel, err := portforward.NewSPDYOverWebsocketDialer(pod, cfg)
	if err != nil {
		return nil, err
	}
	transport, upgrader, err := spdy.RoundTripperFor(cfg)
	if err != nil {
		return nil, err
	}
	// Some proxies in front of API servers do not support WebSocket.
	plain := spdy.NewDialer(upgrader, &http.Client{Transport: transport}, http.MethodPost, pod)
	dialer := portforward.NewFallbackDialer(tunnel, plain, func(error) bool { return true })
	type outcome struct {
		conn httpstream.Connection
		err  error
	}
	dialed := make(chan outcome, 1)
	go func() { // ends with the handshake, which cannot be cancelled
		conn, _, err := dialer.Dial(portforward.PortForwardProtocolV1Name)
		dialed <- outcome{conn, err}
	}()
	select {
	case o := <-dialed:
		return o.conn, o.err
	case <-ctx.Done():
		go func() {
			if o := <-dialed; o.err == nil {
				_ = o.conn.Close()
			}
		}()
		return nil, ctx.Err()
	}
}

// requestPage requests a page. It is the only request of its connection.
func requestPage(ctx context.Context, stream httpstream.Stream, path string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+path, http.NoBody)
	if err != nil {
		return nil, err
	}
	req.Close = true
	if err := req.Write(stream); err != nil {
		return nil, err
	}
	res, err := http.ReadResponse(bufio.NewReader(stream), req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answers %s", path, res.Status)
	}
	page, err := io.ReadAll(io.LimitReader(res.Body, maxPage+1))
	if err != nil {
		return nil, err
	}
	if len(page) > maxPage {
		return nil, fmt.Errorf("its page of metrics is longer than %d bytes", maxPage)
	}
	return page, nil
}
