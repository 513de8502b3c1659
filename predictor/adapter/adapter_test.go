package adapter

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/certs"
)

func request(t *testing.T, path string) *http.Request {
	return httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil)
}

func TestRoutes(t *testing.T) {
	s := serve(t, Config{Open: true}, steady)
	group := `"groupVersion":"external.metrics.k8s.io/v1beta1"`
	for _, test := range []struct {
		method, path string
		code         int
		wantText     string
	}{
		{"GET", "/healthz", 200, "ok"},
		{"GET", "/livez", 200, "ok"},
		{"GET", "/readyz", 200, "ok"},
		{"GET", "/apis", 200, group},
		{"GET", "/apis/", 200, group},
		{"GET", "/apis/external.metrics.k8s.io", 200, group},
		{"GET", groupPath, 200, `"name":"barrage_predicted_load"`},
		{"GET", "/version", 200, `"goVersion":"go`},
		{"GET", "/openapi/v2", 200, `"swagger":"2.0"`},
		{"GET", "/openapi/v3", 200, `"apis/external.metrics.k8s.io/v1beta1":{"serverRelativeURL":"/openapi/v3/apis/external.metrics.k8s.io/v1beta1?hash=`},
		{"GET", "/openapi/v3" + groupPath + "?hash=1", 200, `"openapi":"3.0.0"`},
		{"GET", load, 200, `"value":"7"`},
		{"GET", load + "?labelSelector=region%3Deu", 200, `"metricLabels":{"region":"eu"}`},
		{"GET", groupPath + "/namespaces/live/barrage_predicted_load", 200, `"value":"1500500m"`},
		{"HEAD", load, 200, ""},

		{"GET", load + "?labelSelector=region%3Dus", 404, `"reason":"NotFound"`},
		{"GET", groupPath + "/namespaces/live/other", 404, `"reason":"NotFound"`},
		{"GET", load + "/x", 404, `"reason":"NotFound"`},
		{"GET", groupPath + "/namespaces//barrage_load", 404, `"reason":"NotFound"`},
		{"GET", groupPath + "/barrage_load", 404, `"reason":"NotFound"`},
		{"GET", "/", 404, `"reason":"NotFound"`},
		{"GET", "/metrics", 404, `"reason":"NotFound"`},
		{"GET", load + "?labelSelector=%3D%3D", 400, "labelSelector: "},
		{"GET", load + "?labelSelector=%zz", 400, `"reason":"BadRequest"`},
		{"GET", load + "?labelSelector=" + strings.Repeat("a", maxURL), 414, "at most 8192"},
		{"GET", load + "?watch=true", 405, `"reason":"MethodNotAllowed"`},
		{"POST", load, 405, `"reason":"MethodNotAllowed"`},
		{"DELETE", load, 405, `"reason":"MethodNotAllowed"`},
		{"PUT", "/healthz", 405, `"reason":"MethodNotAllowed"`},
	} {
		if code, body := s.request(nil, test.method, test.path); code != test.code || !strings.Contains(body, test.wantText) {
			t.Errorf("%s %.80s: %d %.300s, want %d %s", test.method, test.path, code, body, test.code, test.wantText)
		}
	}
}

// The API server first requests a newer form of /apis. If it does not get that, it
// requests the plain one.
func TestAdapterServesOnlyPlainJSON(t *testing.T) {
	s := serve(t, Config{Open: true}, steady)
	const aggregated = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
	for accept, code := range map[string]int{
		aggregated:                                  406,
		"application/vnd.kubernetes.protobuf":       406,
		aggregated + ",application/json":            200,
		"application/vnd.kubernetes.protobuf, */*":  200,
		"text/html, application/*;q=0.5, ;;broken;": 200,
	} {
		if got, body := s.request(nil, "GET", "/apis", "Accept", accept); got != code {
			t.Errorf("%s: %d %s, want %d", accept, got, body, code)
		}
	}
}

func TestLoads(t *testing.T) {
	for want, published := range map[string]Published{
		`"value":"0"`:  {Predicted: func() float64 { return 0 }},
		`"value":"1"`:  {Predicted: func() float64 { return 0.9999 }}, // never less than the load
		`"value":"1P"`: {Predicted: func() float64 { return 1e300 }},
		`the load of region eu is not known at present","reason":"ServiceUnavailable","code":503`: {Load: func() (float64, bool) { return 0, false }},
	} {
		name := MetricName
		if published.Load != nil {
			name = LoadName
		}
		w := httptest.NewRecorder()
		newHandler(nil, metrics{"eu", published}).ServeHTTP(w, request(t, groupPath+"/namespaces/live/"+name))
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("%d %s, want %s", w.Code, w.Body, want)
		}
	}
}

// Slow clients and a slow cluster must not block other requests forever.
func TestRequestsAreBounded(t *testing.T) {
	inside, leave := make(chan struct{}), make(chan struct{})
	s := serve(t, Config{Open: true}, Published{Predicted: func() float64 { inside <- struct{}{}; <-leave; return 1 }, Load: steady.Load})
	var waiting sync.WaitGroup
	one := client(t, nil)
	for range maxRequests {
		waiting.Go(func() {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.url+groupPath+"/namespaces/live/"+MetricName, nil)
			if err != nil {
				t.Error(err)
				return
			}
			response, err := one.Do(r)
			if err != nil {
				t.Error(err)
				return
			}
			defer response.Body.Close()
			if _, err := io.Copy(io.Discard, response.Body); err != nil || response.StatusCode != http.StatusOK {
				t.Errorf("%d %v", response.StatusCode, err)
			}
		})
	}
	for range maxRequests {
		<-inside
	}
	if code, body := s.request(nil, "GET", load); code != http.StatusTooManyRequests || !strings.Contains(body, `"reason":"TooManyRequests"`) {
		t.Errorf("one more: %d %s", code, body)
	}
	if code, _ := s.request(nil, "GET", "/readyz"); code != 200 {
		t.Errorf("health: %d", code)
	}
	// Serve waits for running requests when it stops.
	stopped := make(chan struct{})
	go func() { defer close(stopped); s.stop() }()
	close(leave)
	waiting.Wait()
	<-stopped
}

func TestLargeHeadersAndHTTP2AreRefused(t *testing.T) {
	s := serve(t, Config{Open: true}, steady)
	if code, _ := s.request(nil, "GET", "/healthz", "X-Remote-Group", strings.Repeat("g", 2*maxHeader)); code != http.StatusRequestHeaderFieldsTooLarge {
		t.Errorf("%d", code)
	}
	response, _ := s.do(nil, "GET", "/healthz") // the client offers HTTP/1.1 and HTTP/2
	if response.ProtoMajor != 1 || response.TLS.NegotiatedProtocol != "http/1.1" {
		t.Errorf("%s, %s", response.Proto, response.TLS.NegotiatedProtocol)
	}
}

func TestCertificateIsRenewed(t *testing.T) {
	dir := t.TempDir()
	cfg := Config{Open: true, Cert: filepath.Join(dir, "tls.crt"), Key: filepath.Join(dir, "tls.key")}
	ca := certs.SelfSigned(t)
	install := func(name string) { ca.IssueUser(name).Write(dir) }
	install("first")
	s := serve(t, cfg, steady)
	shown := func() string {
		response, _ := s.do(nil, "GET", "/healthz")
		return response.TLS.PeerCertificates[0].Subject.CommonName
	}
	if name := shown(); name != "first" {
		t.Errorf("%s is shown", name)
	}
	install("second")
	if name := shown(); name != "second" {
		t.Errorf("%s is shown after the files changed", name)
	}
	if err := os.WriteFile(cfg.Key, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if name := shown(); name != "second" {
		t.Errorf("%s is shown while the files cannot be used", name)
	}
	cfg.Listen = "127.0.0.1:0"
	if _, err := Listen(t.Context(), cfg, "eu", steady, slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), "cert and key") {
		t.Errorf("it starts without a key: %v", err)
	}
}

func TestListenersThatAreRefused(t *testing.T) {
	for wantText, cfg := range map[string]Config{
		"set both":           {Cert: "a"},
		"want host:port":     {Listen: "6443"},
		"is not on loopback": {Listen: ":6443", Open: true},
	} {
		if _, err := Listen(t.Context(), cfg, "eu", steady, slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), wantText) {
			t.Errorf("%+v: %v, want %s", cfg, err, wantText)
		}
	}
}

// A predictor that cannot start calls Serve with an ended context to close its
// listeners.
func TestServingForNoTimeClosesTheListener(t *testing.T) {
	s, err := Listen(t.Context(), Config{Listen: "127.0.0.1:0", Open: true}, "eu", steady, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Serve(ended); err != nil {
		t.Error(err)
	}
	if _, err := s.listener.Accept(); err == nil {
		t.Error("it still listens")
	}
}
