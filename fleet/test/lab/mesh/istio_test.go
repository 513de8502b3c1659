//go:build linux

package mesh

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// lab builds the missing binaries of Kubernetes and Istio. "make test-mesh" does this in
// advance, so that it does not count towards the tests' timeout.
const lab = "../../../../bin/barrage-lab"

// An istio is Istio's own control plane, and the API server that it follows.
type istio struct {
	w          *world
	istiod     *process
	kube       string // all of Kubernetes
	kubeconfig string
}

func startIstio(w *world) *istio {
	w.t.Helper()
	if _, err := os.Stat(lab); err != nil {
		w.t.Fatalf("%v; build what this needs with: make bin/barrage-lab && bin/barrage-lab build kube istiod", err)
	}
	binaries := strings.Fields(w.output("", lab, "build", "kube", "istiod"))
	if len(binaries) != 2 {
		w.t.Fatalf("%s built %q; want kube and istiod", lab, binaries)
	}
	m := &istio{w: w, kube: binaries[0], kubeconfig: filepath.Join(w.dir, "kubeconfig")}
	at := freeAddresses(w.t, 6)
	w.discard(m.database(at[0], at[1]), m.server(at[2], at[0]))

	definitions := filepath.Join(source(w), "manifests", "charts", "base", "files", "crd-all.gen.yaml")
	m.kubectl("", "create", "--filename", definitions)
	m.kubectl("", "wait", "--for=condition=Established", "--all", "--timeout", timeout.String(), "customresourcedefinitions")
	m.kubectl("", "create", "namespace", "istio-system")
	m.registerInjector(at[4])

	m.istiod = &process{
		name: "istiod", program: binaries[1], address: at[3], probe: "http://" + at[4] + "/ready",
		args: []string{
			"discovery", "--registries=Kubernetes", "--kubeconfig=" + m.kubeconfig, "--namespace=istio-system", "--meshConfig=/none",
			"--grpcAddr=" + at[3], "--httpAddr=" + at[4], "--monitoringAddr=" + at[5], "--httpsAddr=", "--secureGRPCAddr=", "--ctrlz_port=0",
		},
		env: []string{
			"POD_NAME=istiod", "POD_NAMESPACE=istio-system", "PILOT_CERT_PROVIDER=none",
			"VALIDATION_WEBHOOK_CONFIG_NAME=", "INJECTION_WEBHOOK_CONFIG_NAME=", // it patches neither here
		},
	}
	w.discard(m.istiod)
	return m
}

func (m *istio) database(client, peer string) *process {
	client, peer = "http://"+client, "http://"+peer
	return &process{name: "etcd", program: m.kube, probe: client + "/readyz", args: []string{
		"etcd", "--name=default", "--data-dir=" + filepath.Join(m.w.dir, "etcd"), "--log-level=warn", "--unsafe-no-fsync",
		"--listen-client-urls=" + client, "--advertise-client-urls=" + client,
		"--listen-peer-urls=" + peer, "--initial-advertise-peer-urls=" + peer, "--initial-cluster=default=" + peer,
	}}
}

// server is an API server that knows one user, by a token.
func (m *istio) server(address, database string) *process {
	host, port, _ := strings.Cut(address, ":")
	tls, tokens := m.w.issue(pki.Public, "api"), filepath.Join(m.w.dir, "tokens")
	for name, content := range map[string]string{
		tokens: "secret,admin,admin,system:masters\n",
		m.kubeconfig: fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: mesh,
clusters: [{name: mesh, cluster: {server: "https://%s", certificate-authority: %q}}], users: [{name: admin, user: {token: secret}}],
contexts: [{name: mesh, context: {cluster: mesh, user: admin}}]}`, address, filepath.Join(tls, pki.FileCA)),
	} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			m.w.t.Fatal(err)
		}
	}
	cert, key := filepath.Join(tls, pki.FileCert), filepath.Join(tls, pki.FileKey)
	return &process{name: "kube-apiserver", program: m.kube, probe: "https://" + address + "/readyz", args: []string{
		"kube-apiserver", "--etcd-servers=http://" + database, "--bind-address=" + host, "--secure-port=" + port,
		"--tls-cert-file=" + cert, "--tls-private-key-file=" + key, "--token-auth-file=" + tokens, "--authorization-mode=RBAC",
		"--service-account-issuer=https://kubernetes.default.svc", "--service-account-key-file=" + cert, "--service-account-signing-key-file=" + key,
		"--service-cluster-ip-range=10.96.0.0/16", "--advertise-address=192.0.2.1", "--endpoint-reconciler-type=none", "--profiling=false",
	}}
}

func (m *istio) kubectl(stdin string, args ...string) string {
	m.w.t.Helper()
	return m.w.output(stdin, m.kube, append([]string{"kubectl", "--kubeconfig", m.kubeconfig}, args...)...)
}

func (m *istio) apply(objects string) {
	m.w.t.Helper()
	m.kubectl(objects, "apply", "--filename", "-")
}

// source returns Istio's folder in the module cache.
func source(w *world) string {
	w.t.Helper()
	var module struct{ Dir string }
	if err := json.Unmarshal([]byte(w.output("", "go", "-C", "../istio", "mod", "download", "-json", "istio.io/istio")), &module); err != nil {
		w.t.Fatal(err)
	}
	return module.Dir
}

// discard runs processes whose state nobody needs when the test is over.
func (w *world) discard(list ...*process) {
	w.t.Helper()
	w.run(list...)
	w.t.Cleanup(func() {
		for _, p := range list {
			p.end(syscall.SIGKILL)
		}
	})
}

// output returns the output of a command, which must succeed.
func (w *world) output(stdin, name string, args ...string) string {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), 2*timeout)
	defer cancel()
	var wrong strings.Builder
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdin, cmd.Stderr, cmd.WaitDelay = strings.NewReader(stdin), &wrong, time.Second
	out, err := cmd.Output()
	if err != nil {
		w.t.Fatalf("%s %s: %v\n%s%s", name, strings.Join(args, " "), err, out, &wrong)
	}
	return string(out)
}
