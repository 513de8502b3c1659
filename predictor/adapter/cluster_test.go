package adapter

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	authentication "k8s.io/api/authentication/v1"
	authorisation "k8s.io/api/authorization/v1"
	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/barrage-im/barrage/protocol/testkit/certs"
)

// A cluster is the part of a Kubernetes API that the adapter uses: tokens,
// permissions, and the ConfigMap with the trusted CAs.
type cluster struct {
	t    *testing.T
	http *httptest.Server
	stop func()        // ends all watches and closes the server
	down chan struct{} // closed by stop

	tokens map[string]user
	may    func(authorisation.SubjectAccessReviewSpec) bool

	mu        sync.Mutex // guards the fields below
	trusted   map[string]string
	gone      bool // the ConfigMap has been deleted
	version   int
	changed   chan struct{} // closed by the next change
	tokened   int           // number of token reviews
	broken    int           // number of permission reviews after which the connection breaks
	requested []authorisation.SubjectAccessReviewSpec
}

// newCluster trusts proxies of one CA, with the name "front-proxy", and users
// of another one.
func newCluster(t *testing.T, proxies, users *certs.Certificate) *cluster {
	c := &cluster{t: t, trusted: map[string]string{
		"client-ca-file": users.PEM(), "requestheader-client-ca-file": proxies.PEM(), "requestheader-allowed-names": `["front-proxy"]`,
		"requestheader-username-headers": `["X-Remote-User"]`, "requestheader-uid-headers": `["X-Remote-Uid"]`,
		"requestheader-group-headers": `["X-Remote-Group"]`, "requestheader-extra-headers-prefix": `["X-Remote-Extra-"]`,
	}, changed: make(chan struct{}), down: make(chan struct{})}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /apis/authentication.k8s.io/v1/tokenreviews", func(w http.ResponseWriter, r *http.Request) {
		var q authentication.TokenReview
		c.read(r, &q)
		c.mu.Lock()
		c.tokened++
		c.mu.Unlock()
		q.Status.User, q.Status.Authenticated = c.tokens[q.Spec.Token], c.tokens[q.Spec.Token].Username != ""
		c.write(w, q)
	})
	mux.HandleFunc("POST /apis/authorization.k8s.io/v1/subjectaccessreviews", func(w http.ResponseWriter, r *http.Request) {
		var q authorisation.SubjectAccessReview
		c.read(r, &q)
		c.mu.Lock()
		c.requested = append(c.requested, q.Spec)
		c.broken--
		breaks := c.broken >= 0
		c.mu.Unlock()
		if breaks {
			panic(http.ErrAbortHandler)
		}
		q.Status.Allowed = c.may != nil && c.may(q.Spec)
		c.write(w, q)
	})
	mux.HandleFunc("GET /api/v1/namespaces/kube-system/configmaps", func(w http.ResponseWriter, r *http.Request) {
		if s := r.URL.Query().Get("fieldSelector"); s != "metadata.name=extension-apiserver-authentication" {
			http.Error(w, "the Role allows one map only, not "+s, http.StatusForbidden)
			return
		}
		if r.URL.Query().Get("watch") == "" {
			list := core.ConfigMapList{TypeMeta: metav1.TypeMeta{Kind: "ConfigMapList", APIVersion: "v1"}}
			m, version, gone, _ := c.current()
			if !gone {
				list.Items = append(list.Items, m)
			}
			list.ResourceVersion = strconv.Itoa(version)
			c.write(w, list)
			return
		}
		c.watch(w, r)
	})
	c.http = httptest.NewServer(mux)
	c.stop = sync.OnceFunc(func() { close(c.down); c.http.Close() })
	t.Cleanup(c.stop)
	return c
}

func (c *cluster) current() (m core.ConfigMap, version int, gone bool, changed chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return core.ConfigMap{
		TypeMeta: metav1.TypeMeta{Kind: "ConfigMap", APIVersion: "v1"}, Data: c.trusted,
		ObjectMeta: metav1.ObjectMeta{Name: "extension-apiserver-authentication", Namespace: "kube-system", ResourceVersion: strconv.Itoa(c.version)},
	}, c.version, c.gone, c.changed
}

func (c *cluster) watch(w http.ResponseWriter, r *http.Request) {
	seen, err := strconv.Atoi(r.URL.Query().Get("resourceVersion"))
	if err != nil {
		c.t.Errorf("a watch has no start version: %v", err)
	}
	w.Header().Set("Content-Type", "application/json")
	for {
		m, version, gone, changed := c.current()
		if version > seen {
			seen = version
			kind := "MODIFIED"
			if gone {
				kind = "DELETED" // a deletion event contains the last content
			}
			c.write(w, map[string]any{"type": kind, "object": m})
		}
		w.(http.Flusher).Flush()
		select {
		case <-changed:
		case <-c.down:
			return
		case <-r.Context().Done():
			return
		}
	}
}

// trust changes the ConfigMap; nil deletes it.
func (c *cluster) trust(data map[string]string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.gone = data == nil
	if !c.gone {
		c.trusted = data
	}
	c.version++
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *cluster) read(r *http.Request, into any) {
	if err := json.NewDecoder(r.Body).Decode(into); err != nil {
		c.t.Errorf("an invalid review: %v", err)
	}
}

func (c *cluster) write(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	if err := json.NewEncoder(w).Encode(v); err != nil && c.t.Context().Err() == nil {
		c.t.Logf("an answer was not read: %v", err)
	}
}

// questions returns the permission reviews since the last call, and the number of
// token reviews.
func (c *cluster) questions() ([]authorisation.SubjectAccessReviewSpec, int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	requested, tokened := c.requested, c.tokened
	c.requested, c.tokened = nil, 0
	return requested, tokened
}

// kubeconfig returns a file for connecting to the cluster.
func (c *cluster) kubeconfig() string {
	path := filepath.Join(c.t.TempDir(), "kubeconfig")
	text := fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: a, contexts: [{name: a, context: {cluster: a}}], clusters: [{name: a, cluster: {server: %q}}]}`, c.http.URL)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
	return path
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
