package released

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/ops"
)

// routes lists what the HTTP listeners serve. The two APIs describe themselves. Other routes
// cannot be enumerated, so it sends a request for each one that is promised.
func (p Program) routes(t *testing.T) []string {
	data := t.TempDir()
	devURL := localURL.FindString(p.dev(t, data))
	console, err := os.ReadFile(filepath.Join(data, "operator", "console.url"))
	check(t, err)
	adminURL := localURL.FindString(string(console))
	listeners := map[string]string{"console": adminURL, "dev": devURL, "edge": devURL, "ops": "http://" + startOps(t).Addr().String()}

	lines := append(described(t, "admin-api", adminURL), described(t, "server-api", devURL)...)
	for _, line := range read(t, "http") {
		// A line has a listener, a method and a route, such as "ops GET /metrics".
		fields := strings.Fields(line)
		base := listeners[fields[0]]
		if base == "" {
			continue // a route of the two APIs, which are listed above
		}

		// A profile would take 30 s without the parameter.
		status := request(t, fields[1], base+strings.ReplaceAll(fields[2], "{room}", "lobby")+"?seconds=1", nil)
		if status != http.StatusNotFound && status != http.StatusMethodNotAllowed {
			lines = append(lines, line)
		}
	}
	return lines
}

// startOps opens the ops listener that every process has.
func startOps(t *testing.T) *ops.Ops {
	t.Helper()
	status, err := ops.Start(ops.Config{Listen: anyPort}, slog.New(slog.DiscardHandler))
	check(t, err)
	t.Cleanup(func() { check(t, status.Close()) })
	return status
}

// A document is the part of an OpenAPI document that callers depend on.
type document struct {
	Paths map[string]map[string]struct {
		Parameters  []struct{ Name, In string }
		RequestBody body
		Responses   map[string]body
	}
	Components struct{ Schemas map[string]*schema }
}

type body struct {
	Content map[string]struct{ Schema *schema }
}

type schema struct {
	Ref        string `json:"$ref"`
	Type       string
	Items      *schema
	Properties map[string]*schema
}

// described lists the operations of an API, with their parameters and members.
func described(t *testing.T, api, url string) []string {
	var text bytes.Buffer
	request(t, http.MethodGet, url+"/v1/openapi.json", &text)
	var d document
	check(t, json.Unmarshal(text.Bytes(), &d))

	lines := []string{api + " GET /v1/openapi.json"}
	add := func(prefix string, b body) {
		for _, m := range d.members("", b.Content["application/json"].Schema) {
			lines = append(lines, prefix+m)
		}
	}

	for route, operations := range d.Paths {
		for method, o := range operations {
			name := api + " " + strings.ToUpper(method) + " " + route
			lines = append(lines, name)
			for _, p := range o.Parameters {
				switch p.In {
				case "query":
					lines = append(lines, name+" takes ?"+p.Name)
				case "header":
					lines = append(lines, name+" takes header "+p.Name)
				}
			}

			add(name+" takes ", o.RequestBody)
			add(name+" answers ", o.Responses["200"])
			add(api+" fails with ", o.Responses["default"])
		}
	}
	return lines
}

var schemaKinds = map[string]string{"string": "text", "integer": "number", "number": "number", "boolean": "yes or no"}

// members lists the members of a schema in the form of json.txt. at is the schema's own path.
func (d *document) members(at string, s *schema) (lines []string) {
	switch {
	case s == nil:
		return nil
	case s.Ref != "":
		return d.members(at, d.Components.Schemas[path.Base(s.Ref)])
	case s.Items != nil:
		return d.members(at+"[]", s.Items)
	case s.Type != "object":
		return []string{at + " " + schemaKinds[s.Type]}
	}

	for name, member := range s.Properties {
		lines = append(lines, d.members(join(at, name), member)...)
	}
	return lines
}
