package reach

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/fleet/gitops/observe/observetest"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
	"github.com/barrage-im/barrage/protocol/rpc/operator/operatortest"
	"github.com/barrage-im/barrage/protocol/testkit/fakekube"
)

type node struct {
	rpc.UnimplementedOperatorServer
}

func (node) ClusterStatus(context.Context, *rpc.StatusRequest) (*rpc.ClusterStatusResponse, error) {
	return &rpc.ClusterStatusResponse{}, nil
}

// A world has API servers whose pods all lead to one core node.
type world struct {
	*Core
	server, tls string
	kill        func() // ends the pod "mortal"
	forwarded   sync.Map
}

// newWorld takes the pods of each cluster. Their names say how they behave, and are listed in alphabetical order.
func newWorld(t *testing.T, clusters ...string) *world {
	flags := operatortest.Serve(t, node{})
	life, kill := context.WithCancel(t.Context())
	w := &world{Core: &Core{hedgeDelay: time.Hour}, server: flags[1], tls: flags[3], kill: kill}
	for i, pods := range clusters {
		api, server := fakekube.Start(t)
		for name := range strings.FieldsSeq(pods) {
			ready := map[bool]string{true: "True", false: "False"}[name != "unready"]
			api.Put("live/pods/"+name, fmt.Sprintf(`{"metadata":{"labels":{"app.kubernetes.io/name":"core"}},
				"status":{"podIP":"127.0.0.1","conditions":[{"type":"Ready","status":%q}]}}`, ready))
		}

		// A cluster misbehaves as a whole if it has only one such name.
		api.Intercept(func(r *fakekube.Request) int {
			switch cmp.Or(r.Name, pods) {
			case "silent":
				<-t.Context().Done()
				return http.StatusGatewayTimeout
			case "forbidden":
				return http.StatusForbidden
			}
			return 0
		})
		api.Forward = func(rw http.ResponseWriter, r *http.Request, pod string) {
			w.forwarded.Store(pod, true)
			switch pod {
			case "crashed":
				observetest.Forward(rw, r, nil)
			case "mortal":
				observetest.ForwardTo(rw, r.WithContext(life), w.server)
			default:
				observetest.ForwardTo(rw, r, w.server)
			}
		}
		w.clusters = append(w.clusters, cluster{fmt.Sprint("k", i), server.Kubeconfig, api.Name, "live", coreSelector})
	}
	return w
}

func (w *world) dial(t *testing.T) *grpc.ClientConn {
	conn, err := w.Dial(w.tls, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func request(ctx context.Context, core rpc.OperatorClient) error {
	_, err := core.ClusterStatus(ctx, &rpc.StatusRequest{})
	return err
}

func TestCommandReachesBestLivePod(t *testing.T) {
	for clusters, want := range map[string]string{
		"unready working":            "working",
		"unready|working":            "working",
		"crashed unready":            "unready",
		"forbidden||crashed|working": "working",
		"silent|silent unready":      "unready",
		"excluded unready":           "unready",
	} {
		t.Run(clusters, func(t *testing.T) {
			w := newWorld(t, strings.Split(clusters, "|")...)
			w.Only = func(pod string) bool { return pod != "excluded" }
			if strings.Contains(clusters, "silent") {
				w.hedgeDelay = 10 * time.Millisecond
			}
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			ctx, stop := context.WithCancel(t.Context())
			got, served := "", make(chan error)
			go func() { served <- w.Serve(ctx, l, func(pod string, _ error) { got = pod }) }()
			err = operator.Options{Server: l.Addr().String(), TLS: w.tls}.Call(ctx, io.Discard, request)
			stop()
			if end := <-served; err != nil || end != nil || got != want {
				t.Errorf("reached %q, want %q; the call: %v; Serve: %v", got, want, err, end)
			}
		})
	}
}

func TestConnectionFailsOverToAnotherCluster(t *testing.T) {
	w := newWorld(t, "mortal", "unready")
	core := rpc.NewOperatorClient(w.dial(t))
	moved := func() bool { _, ok := w.forwarded.Load("unready"); return ok }
	if err := request(t.Context(), core); err != nil || moved() {
		t.Fatalf("the first call: %v; moved: %v", err, moved())
	}
	w.kill()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for err := request(ctx, core); err != nil || !moved(); err = request(ctx, core) {
		if err != nil && status.Code(err) != codes.Unavailable {
			t.Fatal(err)
		}
	}
}

func TestErrorListsEachClusterAndPod(t *testing.T) {
	w := newWorld(t, "forbidden", "", "forbidden crashed")
	got := fmt.Sprint(Explain(request(t.Context(), rpc.NewOperatorClient(w.dial(t)))))
	for _, want := range []string{
		"Kubernetes API: no core pod answers: k0: the kubeconfig's user needs list on pods in the namespace live", "k1: no matching pod",
		"pod forbidden: the kubeconfig's user needs get and create on pods/portforward", "connection refused",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in: %s", want, got)
		}
	}
}

func TestCoreOfAnotherFleetIsRefused(t *testing.T) {
	w := newWorld(t, "working")
	w.tls = newWorld(t).tls
	if err := Explain(request(t.Context(), rpc.NewOperatorClient(w.dial(t)))); !strings.Contains(fmt.Sprint(err), "this fleet's CA") {
		t.Errorf("got %v", err)
	}
}
