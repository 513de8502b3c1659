package trace

import (
	"strings"
	"testing"
	"time"
)

func read(text string) settings {
	env := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, "=")
		env["OTEL_"+name] = value
	}
	return readEnvironment(func(name string) string { return env[name] })
}

func TestEnvironmentSetsEndpoint(t *testing.T) {
	for env, want := range map[string]string{
		"":                     "",
		"TRACES_EXPORTER=otlp": "http://localhost:4318/v1/traces",
		"TRACES_EXPORTER=otlp EXPORTER_OTLP_PROTOCOL=grpc":                                      "http://localhost:4317",
		"TRACES_EXPORTER=none EXPORTER_OTLP_ENDPOINT=http://c:4318":                             "",
		"EXPORTER_OTLP_ENDPOINT=http://c:4318":                                                  "http://c:4318/v1/traces",
		"EXPORTER_OTLP_ENDPOINT=https://c/otlp/":                                                "https://c/otlp/v1/traces",
		"EXPORTER_OTLP_ENDPOINT=http://c:4318 EXPORTER_OTLP_TRACES_ENDPOINT=https://t/api":      "https://t/api",
		"EXPORTER_OTLP_ENDPOINT=c:4317 EXPORTER_OTLP_PROTOCOL=grpc":                             "https://c:4317",
		"EXPORTER_OTLP_ENDPOINT=c:4317 EXPORTER_OTLP_PROTOCOL=grpc EXPORTER_OTLP_INSECURE=true": "http://c:4317",
	} {
		if s := read(env); s.endpoint != want || len(s.problems) > 0 {
			t.Errorf("%s: %q, want %q; problems %q", env, s.endpoint, want, s.problems)
		}
	}
}

func TestEnvironmentSetsOptions(t *testing.T) {
	s := read("SDK_DISABLED=TRUE SERVICE_NAME=chat RESOURCE_ATTRIBUTES=team=live%20rooms,tier=1 EXPORTER_OTLP_HEADERS=api-key=a%2Cb " +
		"EXPORTER_OTLP_COMPRESSION=gzip EXPORTER_OTLP_TIMEOUT=10 EXPORTER_OTLP_TRACES_TIMEOUT=250 BSP_SCHEDULE_DELAY=100 BSP_MAX_QUEUE_SIZE=64")
	if !s.disabled || s.service != "chat" || s.attributes["team"] != "live rooms" || s.attributes["tier"] != "1" || s.headers["api-key"] != "a,b" ||
		!s.gzip || s.timeout != 250*time.Millisecond || s.every != 100*time.Millisecond || s.queue != 64 || s.batch != 64 || len(s.problems) > 0 {
		t.Errorf("%+v", s)
	}
}

// An invalid variable must not stop the process; it is reported by name.
func TestVariablesThatCannotBeUsedAreNamed(t *testing.T) {
	for env, names := range map[string]string{
		"EXPORTER_OTLP_ENDPOINT=collector:4318":                              "OTEL_EXPORTER_OTLP_ENDPOINT",
		"EXPORTER_OTLP_PROTOCOL=http/json EXPORTER_OTLP_ENDPOINT=http://c:1": "OTEL_EXPORTER_OTLP_PROTOCOL",
		"EXPORTER_OTLP_HEADERS=secret":                                       "OTEL_EXPORTER_OTLP_HEADERS",
		"BSP_MAX_QUEUE_SIZE=-1":                                              "OTEL_BSP_MAX_QUEUE_SIZE",
		"TRACES_SAMPLER=always_on":                                           "OTEL_TRACES_SAMPLER",
	} {
		s := read(env)
		if len(s.problems) != 1 || !strings.Contains(s.problems[0], names) || strings.Contains(s.problems[0], "secret") {
			t.Errorf("%s: problems %q", env, s.problems)
		}
	}
}
