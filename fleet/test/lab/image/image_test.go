//go:build linux

package image_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/lab/image"
)

// A layout may contain documents about its image, as those of "make image" do.
func TestPushTakesTheFirstEntry(t *testing.T) {
	binary := filepath.Join(t.TempDir(), "probe")
	if err := os.WriteFile(binary, []byte("a program"), 0o755); err != nil {
		t.Fatal(err)
	}
	layout := filepath.Join(t.TempDir(), "image")
	if err := image.Layout(layout, binary); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(layout, "index.json")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var index map[string]any
	if err := json.Unmarshal(text, &index); err != nil {
		t.Fatal(err)
	}
	entries := index["manifests"].([]any)
	want := entries[0].(map[string]any)["digest"]
	index["manifests"] = append(entries, map[string]any{
		"mediaType": "application/vnd.oci.image.manifest.v1+json", "digest": "sha256:" + strings.Repeat("0", 64), "size": 1,
	})
	if text, err = json.Marshal(index); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, text, 0o644); err != nil {
		t.Fatal(err)
	}

	var manifests []string
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, name, ok := strings.Cut(r.URL.Path, "/manifests/"); ok {
			manifests = append(manifests, name)
			w.WriteHeader(http.StatusCreated)
		}
	}))
	defer registry.Close()
	digest, err := image.Push(t.Context(), registry.Client(), layout, strings.TrimPrefix(registry.URL, "http://")+"/lab/probe:v1")
	if err != nil || digest != want || len(manifests) != 1 || manifests[0] != "v1" {
		t.Errorf("%s %v, manifests %q; want %s as v1", digest, err, manifests, want)
	}
}
