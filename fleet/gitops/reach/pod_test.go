package reach

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"
)

func TestOpenPortEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	// The kubelet accepts the connection, and then hangs.
	hang := func(httpstream.Stream, <-chan struct{}) error {
		cancel()
		<-t.Context().Done()
		return nil
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := httpstream.Handshake(r, w, []string{portforward.PortForwardProtocolV1Name}); err == nil {
			spdy.NewResponseUpgrader().UpgradeResponse(w, r, hang)
		}
	}))
	defer server.Close()

	_, err := OpenPort(ctx, &rest.Config{Host: server.URL}, "live", "edge", 8090)

	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the context's error", err)
	}
}
