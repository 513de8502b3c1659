package trace

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Protocols of OTLP.
const (
	protocolHTTP = "http/protobuf"
	protocolGRPC = "grpc"
)

// settings are the values of the OTEL_ variables, as OpenTelemetry specifies them.
// Invalid values are ignored and described in problems.
type settings struct {
	disabled bool
	endpoint string // empty: nothing is exported
	protocol string
	insecure bool // gRPC without a scheme in the endpoint
	headers  map[string]string
	gzip     bool
	agent    string        // names this program in requests
	timeout  time.Duration // of one attempt

	certificate, clientCertificate, clientKey string // files

	service    string
	attributes map[string]string // of the resource

	queue, batch int
	every        time.Duration // between batches
	batchTimeout time.Duration // for one batch, with all its attempts

	problems []string
}

// readEnvironment reads the variables for exporting traces.
func readEnvironment(getenv func(string) string) settings {
	s := settings{service: getenv("OTEL_SERVICE_NAME")}
	s.disabled = strings.EqualFold(getenv("OTEL_SDK_DISABLED"), "true")

	exporter := func(name string) string { // the variable for traces overrides the one for all signals
		return cmp.Or(getenv("OTEL_EXPORTER_OTLP_TRACES_"+name), getenv("OTEL_EXPORTER_OTLP_"+name))
	}
	s.protocol = s.choice("OTEL_EXPORTER_OTLP_PROTOCOL", exporter("PROTOCOL"), protocolHTTP, protocolGRPC)
	s.insecure = strings.EqualFold(exporter("INSECURE"), "true")
	s.gzip = s.choice("OTEL_EXPORTER_OTLP_COMPRESSION", exporter("COMPRESSION"), "none", "gzip") == "gzip"
	s.headers = s.keyValues("OTEL_EXPORTER_OTLP_HEADERS", exporter("HEADERS"))
	s.certificate = exporter("CERTIFICATE")
	s.clientCertificate = exporter("CLIENT_CERTIFICATE")
	s.clientKey = exporter("CLIENT_KEY")
	s.timeout = s.milliseconds("OTEL_EXPORTER_OTLP_TIMEOUT", exporter("TIMEOUT"), 10*time.Second)

	s.attributes = s.keyValues("OTEL_RESOURCE_ATTRIBUTES", getenv("OTEL_RESOURCE_ATTRIBUTES"))
	number := func(name string, otherwise int) int {
		name = "OTEL_BSP_" + name
		return s.number(name, getenv(name), otherwise)
	}
	s.queue = number("MAX_QUEUE_SIZE", 2048)
	s.batch = min(number("MAX_EXPORT_BATCH_SIZE", 512), s.queue)
	s.every = time.Duration(number("SCHEDULE_DELAY", 5000)) * time.Millisecond
	s.batchTimeout = time.Duration(number("EXPORT_TIMEOUT", 30_000)) * time.Millisecond

	if getenv("OTEL_TRACES_SAMPLER") != "" {
		s.problems = append(s.problems, "OTEL_TRACES_SAMPLER is ignored; use tracing.share and tracing.rate")
	}
	if s.choice("OTEL_TRACES_EXPORTER", getenv("OTEL_TRACES_EXPORTER"), "otlp", "none") == "none" {
		return s
	}
	s.endpoint = s.address(getenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"), getenv("OTEL_EXPORTER_OTLP_ENDPOINT"), getenv("OTEL_TRACES_EXPORTER") != "")
	return s
}

// address returns the URL of the collector. The variable for traces contains the whole URL;
// the one for all signals contains it without the path. requested means that
// OTEL_TRACES_EXPORTER is set: the address then defaults to this machine.
func (s *settings) address(tracesEndpoint, commonEndpoint string, requested bool) string {
	name, text := "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", tracesEndpoint
	if text == "" {
		name, text = "OTEL_EXPORTER_OTLP_ENDPOINT", commonEndpoint
	}

	switch {
	case text == "" && !requested:
		return ""
	case text == "" && s.protocol == protocolGRPC:
		return "http://localhost:4317"
	case text == "":
		return "http://localhost:4318/v1/traces"
	}

	if s.protocol == protocolGRPC && !strings.Contains(text, "://") {
		scheme := "https://"
		if s.insecure {
			scheme = "http://"
		}
		text = scheme + text
	}

	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		s.problems = append(s.problems, name+" is not a URL such as http://collector:4318; no traces are exported")
		return ""
	}
	if tracesEndpoint == "" && s.protocol == protocolHTTP {
		u = u.JoinPath("v1/traces")
	}
	return u.String()
}

// choice returns text if it is one of words, and the first word otherwise.
func (s *settings) choice(name, text string, words ...string) string {
	if word := strings.ToLower(text); slices.Contains(words, word) {
		return word
	}
	if text != "" {
		s.problems = append(s.problems, fmt.Sprintf("%s: %q is not supported; using %s (supported: %s)", name, text, words[0], strings.Join(words, ", ")))
	}
	return words[0]
}

// keyValues reads k=v,k=v with values escaped as in URLs. The values may be secrets, so they
// must not be logged.
func (s *settings) keyValues(name, text string) map[string]string {
	keyValues := map[string]string{}
	for part := range strings.SplitSeq(text, ",") {
		if strings.TrimSpace(part) == "" {
			continue
		}
		k, v, ok := strings.Cut(part, "=")
		value, err := url.PathUnescape(strings.TrimSpace(v))
		k = strings.TrimSpace(k)
		if !ok || k == "" || err != nil {
			s.problems = append(s.problems, name+" contains a part that is not name=value with special characters escaped by %; ignoring that part")
			continue
		}
		if earlier, repeated := keyValues[k]; repeated && earlier != value {
			s.problems = append(s.problems, fmt.Sprintf("%s: %.80q has different values; keep one (the last one is used)", name, k))
		}
		keyValues[k] = value
	}
	return keyValues
}

func (s *settings) number(name, text string, otherwise int) int {
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > 1<<30 {
		s.problems = append(s.problems, fmt.Sprintf("%s: %q is not a number of at least 1; using %d", name, text, otherwise))
		return otherwise
	}
	return n
}

func (s *settings) milliseconds(name, text string, otherwise time.Duration) time.Duration {
	return time.Duration(s.number(name, text, int(otherwise.Milliseconds()))) * time.Millisecond
}
