package adapter

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	authentication "k8s.io/api/authentication/v1"
	authorisation "k8s.io/api/authorization/v1"
	core "k8s.io/api/core/v1"

	"github.com/barrage-im/barrage/protocol/testkit/certs"
	"github.com/barrage-im/barrage/protocol/testkit/fakekube"
)

const trustKey = "kube-system/configmaps/extension-apiserver-authentication"

// A cluster has what the adapter uses of Kubernetes: tokens, permissions, and the ConfigMap with the trusted CAs.
type cluster struct {
	*fakekube.Server
	api     *fakekube.Cluster
	trusted map[string]string // the first content of the ConfigMap

	tokens map[string]user
	may    func(authorisation.SubjectAccessReviewSpec) bool

	mu        sync.Mutex // guards the fields below
	tokened   int        // number of token reviews
	broken    int        // number of permission reviews after which the connection breaks
	requested []authorisation.SubjectAccessReviewSpec
}

// newCluster trusts proxies of one CA, with the name "front-proxy", and users
// of another one.
func newCluster(t *testing.T, proxies, users *certs.Certificate) *cluster {
	c := &cluster{trusted: map[string]string{
		"client-ca-file": users.PEM(), "requestheader-client-ca-file": proxies.PEM(), "requestheader-allowed-names": `["front-proxy"]`,
		"requestheader-username-headers": `["X-Remote-User"]`, "requestheader-uid-headers": `["X-Remote-Uid"]`,
		"requestheader-group-headers": `["X-Remote-Group"]`, "requestheader-extra-headers-prefix": `["X-Remote-Extra-"]`,
	}}
	c.api, c.Server = fakekube.Start(t)
	c.api.Intercept(c.review)
	c.trust(c.trusted)
	return c
}

// review answers reviews, and forbids all that the adapter's roles do not allow.
func (c *cluster) review(r *fakekube.Request) (status int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch r.Resource {
	case "tokenreviews":
		c.tokened++
		u := c.tokens[fakekube.Decode[authentication.TokenReview](c.api, r).Spec.Token]
		r.Object["status"] = authentication.TokenReviewStatus{User: u, Authenticated: u.Username != ""}
	case "subjectaccessreviews":
		spec := fakekube.Decode[authorisation.SubjectAccessReview](c.api, r).Spec
		c.requested = append(c.requested, spec)
		c.broken--
		if c.broken >= 0 {
			panic(http.ErrAbortHandler)
		}
		r.Object["status"] = authorisation.SubjectAccessReviewStatus{Allowed: c.may != nil && c.may(spec)}
	default:
		selected := strings.TrimPrefix(r.URL.Query().Get("fieldSelector"), "metadata.name=")
		if r.Method != http.MethodGet || r.Key()+selected != trustKey {
			return http.StatusForbidden
		}
	}
	return 0
}

// trust changes the ConfigMap.
func (c *cluster) trust(data map[string]string) { c.api.Put(trustKey, core.ConfigMap{Data: data}) }

// questions returns the permission reviews since the last call, and the number of
// token reviews.
func (c *cluster) questions() ([]authorisation.SubjectAccessReviewSpec, int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	requested, tokened := c.requested, c.tokened
	c.requested, c.tokened = nil, 0
	return requested, tokened
}

// A served is a server that runs until the test ends or stop is called.
type served struct {
	t    *testing.T
	url  string
	stop func()
}

var steady = Published{Predicted: func() float64 { return 1500.5 }, Load: func() (float64, bool) { return 7, true }}

func serve(t *testing.T, cfg Config, published Published) *served {
	t.Helper()
	cfg.Listen = "127.0.0.1:0"
	s, err := Listen(t.Context(), cfg, "eu", published, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(ctx) }()
	stop := sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return &served{t, "https://" + s.Addr().String(), stop}
}

// client returns a client that presents a certificate, or none.
func client(t *testing.T, cert *certs.Certificate) *http.Client {
	secure := &tls.Config{InsecureSkipVerify: true}
	if cert != nil {
		secure.Certificates = []tls.Certificate{cert.Certificate}
	}
	transport := &http.Transport{TLSClientConfig: secure, ForceAttemptHTTP2: true}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: 30 * time.Second}
}

// request is like do, but returns the status code instead of the whole response.
func (s *served) request(cert *certs.Certificate, method, path string, headers ...string) (int, string) {
	s.t.Helper()
	response, body := s.do(cert, method, path, headers...)
	return response.StatusCode, body
}

// do sends one request on a new connection, and returns the response and its body. headers
// are names and values in turn.
func (s *served) do(cert *certs.Certificate, method, path string, headers ...string) (http.Response, string) {
	s.t.Helper()
	r, err := http.NewRequestWithContext(s.t.Context(), method, s.url+path, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	response, err := client(s.t, cert).Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	return *response, string(body)
}
