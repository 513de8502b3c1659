//go:build linux

package control

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/barrage-im/barrage/fleet/test/lab/netns"
	"github.com/barrage-im/barrage/fleet/test/lab/pki"
	"github.com/barrage-im/barrage/fleet/test/lab/plan"
)

// Requests use the administrator's certificate and the region's network, and the response
// is formatted as by kubectl.
func TestRead(t *testing.T) {
	if os.Getenv("BARRAGE_LAB") == "" || os.Geteuid() != 0 {
		t.Skip("needs root and BARRAGE_LAB=1")
	}
	p := Plane{Region: plan.Region{Name: "asked", Index: plan.MaxRegions, Nodes: 1}, Dir: t.TempDir()}
	if err := pki.Ensure(p.PKI(), p.Region); err != nil {
		t.Fatal(err)
	}
	if err := netns.Add(p.Region.Namespace()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := netns.Delete(p.Region.Namespace()); err != nil {
			t.Error(err)
		}
	})
	if err := netns.IP(p.Region.Namespace(), "link set lo up", "address add "+p.Region.IP()+"/32 dev lo"); err != nil {
		t.Fatal(err)
	}
	serve(t, p)

	got, err := p.Read(t.Context(), "/api/v1/nodes?labelSelector=a%3Db", `{range .items[*]}{.metadata.name}:{.metadata.deletionTimestamp}:{.status.conditions[?(@.type=="Ready")].status}:{.status.replicas}{"\n"}{end}`)
	if want := "one::True:3\ntwo:now::\n"; err != nil || got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
	if _, err := p.Get(t.Context(), "/api/v1/nodes/three"); !apierrors.IsNotFound(err) {
		t.Errorf("a node that is not there: %v", err)
	}
	if _, err := p.Get(t.Context(), "/readyz"); err == nil {
		t.Error("a server that is not ready is ready")
	}
}

// serve runs an API server for administrators. It lists two nodes, one of them without a
// status.
func serve(t *testing.T, p Plane) {
	t.Helper()
	mux := http.NewServeMux()
	mux.HandleFunc("/api/v1/nodes", func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("labelSelector") != "a=b" || r.TLS.PeerCertificates[0].Subject.Organization[0] != "system:masters" {
			t.Errorf("asked for %s by %v", r.URL, r.TLS.PeerCertificates[0].Subject)
		}
		fmt.Fprint(w, `{"items": [{"metadata": {"name": "one"}, "status": {"replicas": 3, "conditions": [{"type": "Old", "status": "False"}, {"type": "Ready", "status": "True"}]}},
{"metadata": {"name": "two", "deletionTimestamp": "now"}}]}`)
	})
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "not yet", http.StatusInternalServerError) })
	cert, err := tls.LoadX509KeyPair(filepath.Join(p.PKI(), "apiserver.crt"), filepath.Join(p.PKI(), "apiserver.key"))
	if err != nil {
		t.Fatal(err)
	}
	var listener net.Listener
	if err := netns.Do(p.Region.Namespace(), func() (err error) {
		listener, err = (&net.ListenConfig{}).Listen(t.Context(), "tcp", fmt.Sprintf("%s:%d", p.Region.IP(), plan.APIPort))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: mux, ReadHeaderTimeout: time.Second, TLSConfig: &tls.Config{Certificates: []tls.Certificate{cert}, ClientAuth: tls.RequireAnyClientCert}}
	go server.ServeTLS(listener, "", "") //nolint:errcheck // it ends with the test
	t.Cleanup(func() { server.Close() })
}
