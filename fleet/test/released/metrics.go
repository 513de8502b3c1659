package released

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/barrage-im/barrage/core"
	edgenode "github.com/barrage-im/barrage/edge-node"
	"github.com/barrage-im/barrage/federation"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

// metrics starts each process with its optional parts, and lists its metrics and their labels.
// A page of metrics omits vectors without samples, so it reads the registry where it can.
func (p Program) metrics(t *testing.T) []string {
	dir := t.TempDir()
	p.certificates(t, dir, "core", "edge", "federation")
	secret := filepath.Join(dir, "secret")
	check(t, os.WriteFile(secret, []byte("whsec_"+strings.Repeat("abcd", 11)), 0o600))

	load := func(cfg any, flags ...string) {
		_, _, err := config.Load(cfg, flags, nil)
		check(t, err)
	}
	coreRegistry := prometheus.NewRegistry()
	edgeRegistry := prometheus.NewRegistry()
	federationOps := startOps(t)
	peer := "http://" + federationOps.Addr().String() // stands in for the hooks and for the edges of the predictor

	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", anyPort)
	check(t, err)
	address := listener.Addr().String()
	c := core.Default()
	load(&c, "--node=core", "--bootstrap", "--shards=1", "--storage-ballast=0", "--listen", address,
		"--tls", filepath.Join(dir, "core"), "--data", filepath.Join(dir, "data"))
	node, err := core.Start(t.Context(), c, core.Options{Listener: listener, Registry: coreRegistry})
	check(t, err)
	defer func() { check(t, node.Close()) }()
	check(t, node.WaitReady(t.Context()))

	e := edgenode.Default()
	load(&e, "--name=edge", "--anonymous", "--core", address, "--tls", filepath.Join(dir, "edge"),
		"--listen-http", anyPort, "--listen-tcp", anyPort, "--listen-api", anyPort, "--tracing-share=1",
		"--filter-hook-address", peer, "--filter-hook-secret", secret, "--admission-address", peer, "--admission-secret", secret)
	edge, err := edgenode.Start(t.Context(), e, edgenode.Options{Registry: edgeRegistry})
	check(t, err)
	defer edge.Close()

	f := federation.Default()
	load(&f, "--core", address, "--tls", filepath.Join(dir, "federation"), "--listen", anyPort, "--webhooks-secret", secret)
	service, err := federation.Open(t.Context(), f, federationOps, slog.New(slog.DiscardHandler))
	check(t, err)
	ended := make(chan error)
	go func() { ended <- service.Run(t.Context()) }()
	t.Cleanup(func() { check(t, <-ended) })

	log := p.start(t, regexp.MustCompile("KEDA listener"), "predictor", "--region=eu", "--demand-edges", peer+"/metrics", "--ops-listen", anyPort, "--keda-listen", anyPort)
	_, log, _ = strings.Cut(log, "ops listener")
	var page bytes.Buffer
	request(t, http.MethodGet, "http://"+localAddress.FindString(log)+"/metrics", &page)
	parser := expfmt.NewTextParser(model.UTF8Validation)
	predictorFamilies, err := parser.TextToMetricFamilies(&page)
	check(t, err)

	return slices.Concat(registered(t, coreRegistry), registered(t, edgeRegistry), registered(t, federationOps.Registry()), sampled(slices.Collect(maps.Values(predictorFamilies))))
}

// metric returns a line for a metric of ours, and one for each of its labels.
func metric(kind, name string, labels []string) []string {
	if !strings.HasPrefix(name, "barrage_") {
		return nil
	}
	lines := []string{strings.ToLower(kind) + " " + name}
	for _, label := range labels {
		lines = append(lines, lines[0]+" label "+label)
	}
	return lines
}

// sampled lists gathered metrics. It takes the label names from the first sample of each.
func sampled(families []*dto.MetricFamily) (lines []string) {
	for _, f := range families {
		var labels []string
		for _, l := range f.GetMetric()[0].GetLabel() {
			labels = append(labels, l.GetName())
		}
		lines = append(lines, metric(f.GetType().String(), f.GetName(), labels)...)
	}
	return lines
}

var (
	description = regexp.MustCompile(`fqName: "(\w+)".*constLabels: \{(.*)\}, variableLabels: \{(.*)\}\}`)
	labelName   = regexp.MustCompile(`(\w+)(?:="[^"]*")?`)
	vectorType  = regexp.MustCompile(`^\*prometheus\.(\w+)Vec$`)
)

// registered lists the metrics of a registry, including vectors without samples.
func registered(t *testing.T, registry *prometheus.Registry) []string {
	families, err := registry.Gather()
	check(t, err)
	lines := sampled(families)

	descriptions := make(chan *prometheus.Desc)
	go func() { registry.Describe(descriptions); close(descriptions) }()
	var all []*prometheus.Desc
	for d := range descriptions {
		all = append(all, d)
	}

	for _, d := range all {
		// A description does not have the metric's type. Registering it again reveals its collector.
		duplicate, _ := errors.AsType[prometheus.AlreadyRegisteredError](registry.Register(twin{d}))
		kind := vectorType.FindStringSubmatch(fmt.Sprintf("%T", duplicate.ExistingCollector))
		parts := description.FindStringSubmatch(d.String())
		if kind == nil || parts == nil {
			continue
		}

		name, constLabels, variableLabels := parts[1], parts[2], parts[3]
		var labels []string
		for _, l := range labelName.FindAllStringSubmatch(constLabels+","+variableLabels, -1) {
			labels = append(labels, l[1])
		}
		lines = append(lines, metric(kind[1], name, labels)...)
	}
	return lines
}

// A twin is a collector with the description of another one.
type twin struct{ desc *prometheus.Desc }

func (c twin) Describe(to chan<- *prometheus.Desc) { to <- c.desc }
func (twin) Collect(chan<- prometheus.Metric)      {}
