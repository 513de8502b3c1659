package cmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/observe/observetest"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
	"github.com/barrage-im/barrage/protocol/rpc/operator/operatortest"
	"github.com/barrage-im/barrage/protocol/testkit/fakekube"
)

type respondingNode struct {
	rpc.UnimplementedOperatorServer
}

func (respondingNode) GetNode(context.Context, *rpc.StatusRequest) (*rpc.NodeStatus, error) {
	return &rpc.NodeStatus{}, nil
}

func TestConnectCarriesAnOperatorsCalls(t *testing.T) {
	node := operatortest.Serve(t, respondingNode{})
	api := fakekube.New(t, "us-1")
	api.Put("barrage/pods/core-0", `{"metadata":{"labels":{"app.kubernetes.io/name":"core","app.kubernetes.io/instance":"chat"}},"status":{"podIP":"127.0.0.1"}}`)
	api.Forward = func(w http.ResponseWriter, r *http.Request, _ string) { observetest.ForwardTo(w, r, node[1]) }
	kubeconfig := fakekube.Serve(t, api).Kubeconfig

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
