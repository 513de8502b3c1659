package change

import "testing"

func TestChangesServerAPI(t *testing.T) {
	const edge = `edge: {jwks: "https://example.com/keys"`
	layout := func(settings, more string) Layout { return must(Read(rendered(edge, edge+settings, "#more", more))) }
	before := layout(", api: true", "")

	for name, c := range map[string]struct {
		after Layout
		want  bool
	}{
		"it is switched off": {layout("", ""), true},
		"another type":       {layout(", api: true", "services: {edge-api: {type: NodePort}}"), true},
		"other sources":      {layout(", api: true", "services: {edge-api: {sources: [10.0.0.0/8]}}"), true},
		"HTTPS":              {layout(", api: true, config: {listen: {api_plain: false}}", ""), true},
		"another setting":    {layout(", api: true, origins: ['https://example.com']", ""), false},
		"another port":       {layout(", api: true, config: {listen: {tcp: ':9000'}}", ""), false},
	} {
		if got := before.ChangesServerAPI(c.after, "eu-1"); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}

	if layout("", "").ChangesServerAPI(before, "eu-1") {
		t.Error("a server API that is new counts as changed")
	}
}
