package fakekube

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

// AdminToken is the token in the kubeconfig of a Server. Clients send it only over TLS.
const AdminToken = "admin-token"

// A Server serves each of its clusters below the path /NAME, until the test ends.
type Server struct {
	URL        string
	Kubeconfig string // a file with a context for each cluster, by its name; the first is the current one
	Close      func() // stops the server early
}

// Start returns a new cluster, and its server.
func Start(t testing.TB) (*Cluster, *Server) {
	t.Helper()
	c := New(t, "test")
	return c, Serve(t, c)
}

// Serve serves clusters on loopback.
func Serve(t testing.TB, clusters ...*Cluster) *Server {
	t.Helper()
	return serve(t, (*httptest.Server).Start, clusters)
}

// ServeTLS is like Serve, with TLS.
func ServeTLS(t testing.TB, clusters ...*Cluster) *Server {
	t.Helper()
	return serve(t, (*httptest.Server).StartTLS, clusters)
}

func serve(t testing.TB, start func(*httptest.Server), clusters []*Cluster) *Server {
	t.Helper()
	mux := http.NewServeMux()
	for _, c := range clusters {
		mux.Handle("/"+c.Name+"/", http.StripPrefix("/"+c.Name, c))
	}

	// Close waits for all requests, so watches must end first.
	ctx, endRequests := context.WithCancel(t.Context())
	server := httptest.NewUnstartedServer(mux)
	server.Config.BaseContext = func(net.Listener) context.Context { return ctx }
	start(server)
	stop := func() {
		endRequests()
		server.Close()
	}
	t.Cleanup(stop)

	var ca []byte
	if certificate := server.Certificate(); certificate != nil {
		ca = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw})
	}
	for _, c := range clusters {
		c.URL = server.URL + "/" + c.Name
	}
	return &Server{URL: server.URL, Kubeconfig: writeKubeconfig(t, clusters, ca), Close: stop}
}

func writeKubeconfig(t testing.TB, clusters []*Cluster, ca []byte) string {
	t.Helper()
	var servers, contexts []Object
	for _, c := range clusters {
		servers = append(servers, Object{"name": c.Name, "cluster": Object{"server": c.URL, "certificate-authority-data": ca}})
		contexts = append(contexts, Object{"name": c.Name, "context": Object{"cluster": c.Name, "user": "admin"}})
	}
	config, _ := json.Marshal(Object{ // maps of strings always marshal
		"apiVersion": "v1", "kind": "Config", "current-context": clusters[0].Name, "clusters": servers, "contexts": contexts,
		"users": []Object{{"name": "admin", "user": Object{"token": AdminToken}}},
	})

	file := filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(file, config, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// InProcess is for tests in a synctest bubble, which cannot use the network. It returns a kubeconfig, and the
// transport that must replace the one of the client. The transport cannot watch.
func (c *Cluster) InProcess() (kubeconfig string, _ http.RoundTripper) {
	c.t.Helper()
	return writeKubeconfig(c.t, []*Cluster{{Name: c.Name, URL: "http://api.invalid"}}, nil), transport{c}
}

type transport struct{ http.Handler }

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	t.ServeHTTP(w, r)
	return w.Result(), nil
}
