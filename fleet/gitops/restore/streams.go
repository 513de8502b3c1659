package restore

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/streaming/pkg/httpstream"

	"github.com/barrage-im/barrage/fleet/gitops/reach"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// streams reaches pods through the API server, as kubectl exec and port-forward do.
type streams struct {
	cfg       *rest.Config
	namespace string
}

func (s streams) exec(ctx context.Context, pod string, args []string, stdin io.Reader, stdout, stderr io.Writer) error {
	execURL, _, err := rest.DefaultServerUrlFor(s.cfg)
	if err != nil {
		return err
	}
	if execURL.Path == "" {
		execURL.Path = "/"
	}
	execURL = execURL.JoinPath("api/v1/namespaces", s.namespace, "pods", pod, "exec")
	execURL.RawQuery = url.Values{
		"container": {helperPart}, "command": append([]string{"/barrage"}, args...),
		"stdin": {strconv.FormatBool(stdin != nil)}, "stdout": {"true"}, "stderr": {"true"},
	}.Encode()

	// Try WebSocket first, and fall back to SPDY.
	webSocket, err := remotecommand.NewWebSocketExecutor(s.cfg, http.MethodGet, execURL.String())
	if err != nil {
		return err
	}
	spdy, err := remotecommand.NewSPDYExecutor(s.cfg, http.MethodPost, execURL)
	if err != nil {
		return err
	}
	executor, err := remotecommand.NewFallbackExecutor(webSocket, spdy, func(err error) bool {
		return httpstream.IsUpgradeFailure(err) || httpstream.IsHTTPSProxyError(err)
	})
	if err != nil {
		return err
	}
	return executor.StreamWithContext(ctx, remotecommand.StreamOptions{Stdin: stdin, Stdout: stdout, Stderr: stderr})
}

// maxReason limits the response of /readyz, in bytes.
const maxReason = 4 << 10

func (s streams) serves(ctx context.Context, pod string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	conn, err := reach.OpenPort(ctx, s.cfg, s.namespace, pod, spec.OpsPort)
	if err != nil {
		return err
	}
	defer conn.Close()

	if _, err := io.WriteString(conn, "GET /readyz HTTP/1.0\r\n\r\n"); err != nil {
		return conn.Cause(err)
	}
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return conn.Cause(err)
	}
	defer res.Body.Close()

	if res.StatusCode == http.StatusOK {
		return nil
	}
	reason, _ := io.ReadAll(io.LimitReader(res.Body, maxReason))
	return fmt.Errorf("/readyz answers %s", bytes.TrimSpace(reason))
}
