package cmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/observe/observetest"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
	"github.com/barrage-im/barrage/protocol/rpc/operator/operatortest"
)

type respondingNode struct {
	rpc.UnimplementedOperatorServer
}

func (respondingNode) GetNode(context.Context, *rpc.StatusRequest) (*rpc.NodeStatus, error) {
	return &rpc.NodeStatus{}, nil
}

func TestConnectCarriesAnOperatorsCalls(t *testing.T) {
	node := operatortest.Serve(t, respondingNode{})
	mux := http.NewServeMux()
	mux.HandleFunc("/api/v1/namespaces/barrage/pods", func(w http.ResponseWriter, r *http.Request) {
		pod := `{"metadata":{"name":"core-0"},"status":{"podIP":"127.0.0.1"}}`
		if strings.Contains(r.FormValue("labelSelector"), "instance=other") {
			pod = ""
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"kind":"PodList","apiVersion":"v1","items":[%s]}`, pod)
	})
	mux.HandleFunc("/api/v1/namespaces/barrage/pods/core-0/portforward", func(w http.ResponseWriter, r *http.Request) { observetest.ForwardTo(w, r, node[1]) })
	api := httptest.NewServer(mux)
	defer api.Close()
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	text := fmt.Sprintf(`{"clusters":[{"name":"c","cluster":{"server":%q}}],"contexts":[{"name":"us-1","context":{"cluster":"c"}}]}`, api.URL)
	if err := os.WriteFile(kubeconfig, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	const place = " --namespace barrage --kube-context us-1"
	for line, refusal := range map[string]string{
		"FILE":                    "",
		"FILE --node core-0":      "",
		"--release chat" + place:  "",
		"--release other" + place: "no matching pod",
		"FILE --node core-9":      "no matching pod",
		"FILE --cluster eu-1":     "read the kubeconfig",
		"FILE --cluster mars":     "choose one of",
		"FILE --release chat":     "name either",
		"FILE" + place:            "are for --release",
	} {
		args := strings.Fields("connect -o json --listen 127.0.0.1:0 " + strings.Replace(line, "FILE", "../gitops/spec/testdata/fleet.yaml", 1))
		ctx, stop := context.WithCancel(t.Context())
		printed, stdout := io.Pipe()
		ended := make(chan error, 1)
		go func() {
			defer stdout.Close()
			ended <- Command().Run(ctx, append(args, "--kubeconfig", kubeconfig), stdout, io.Discard)
		}()
		o := operator.Options{TLS: node[3]}
		called := json.NewDecoder(printed).Decode(&o)
		if called == nil {
			called = o.Call(ctx, io.Discard, func(ctx context.Context, core rpc.OperatorClient) error {
				_, err := core.GetNode(ctx, &rpc.StatusRequest{})
				return err
			})
		}
		stop()
		if err := <-ended; (err == nil && called == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) {
			t.Errorf("%s: %v, want %q; the call: %v", line, err, refusal, called)
		}
	}
}
