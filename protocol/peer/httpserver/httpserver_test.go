package httpserver_test

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/peer/httpserver"
)

type record struct{ Level, Panic, Stack, Error string }

// records is the output of a JSON logger.
type records chan record

func (r records) Write(line []byte) (int, error) {
	var parsed record
	err := json.Unmarshal(line, &parsed)
	r <- parsed
	return len(line), err
}

func brokenHandler(http.ResponseWriter, *http.Request) { panic("broken invariant") }

// start serves brokenHandler over TLS, and returns what it logs.
func start(t *testing.T, http2 bool, faultLevel slog.Leveler) (*httptest.Server, records) {
	logged := make(records, 16)
	log := slog.New(slog.NewJSONHandler(logged, &slog.HandlerOptions{Level: slog.LevelDebug}))

	server := httptest.NewUnstartedServer(nil)
	server.Config = httpserver.New(http.HandlerFunc(brokenHandler), httpserver.Options{Log: log, FaultLevel: faultLevel})
	server.EnableHTTP2 = http2
	server.StartTLS()
	t.Cleanup(server.Close)
	return server, logged
}

func get(t *testing.T, client *http.Client, url string) {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	if response, err := client.Do(request); err == nil {
		_ = response.Body.Close()
	}
}

func TestPanicIsLoggedAsErrorWithStack(t *testing.T) {
	for prefix, http2 := range map[string]bool{"http: ": false, "http2: ": true} {
		server, logged := start(t, http2, slog.LevelDebug)

		get(t, server.Client(), server.URL)

		got := <-logged
		if got.Level != "ERROR" {
			t.Errorf("got level %s, want ERROR", got.Level)
		}
		if !strings.HasPrefix(got.Panic, prefix) || !strings.HasSuffix(got.Panic, "broken invariant") {
			t.Errorf("got the panic %q, want %q and its value", got.Panic, prefix)
		}
		if !strings.Contains(got.Stack, "brokenHandler") {
			t.Errorf("the stack lacks the handler: %q", got.Stack)
		}
	}
}

func TestFaultOfClientKeepsItsLevel(t *testing.T) {
	server, logged := start(t, false, slog.LevelDebug)

	get(t, server.Client(), strings.Replace(server.URL, "https:", "http:", 1))

	if got := <-logged; got.Level != "DEBUG" || !strings.Contains(got.Error, "TLS handshake") {
		t.Errorf("got %+v, want a failed handshake at level DEBUG", got)
	}
}

func TestFaultOfClientIsNotLoggedWithoutLevel(t *testing.T) {
	server, logged := start(t, false, nil)

	get(t, server.Client(), strings.Replace(server.URL, "https:", "http:", 1))
	server.Close() // waits for the connection

	if len(logged) > 0 {
		t.Errorf("got %+v, want nothing", <-logged)
	}
}
