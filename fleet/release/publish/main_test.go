package main

import (
	"io"
	"log"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestPublishedChartAndImagesCanBePulled(t *testing.T) {
	need.Tier(t, need.Slow)
	dir, program := t.TempDir(), need.Program(t, "helm")
	t.Setenv("PATH", filepath.Dir(program)+":"+os.Getenv("PATH"))
	for _, variable := range []string{"HOME", "DOCKER_CONFIG", "HELM_CONFIG_HOME", "HELM_CACHE_HOME"} {
		t.Setenv(variable, dir)
	}
	helm := func(args ...string) string {
		out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return string(out)
	}
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	prefix, args := server.Listener.Addr().String()+"/chat", []string{"--version=1.2.3", "--from=" + dir, "--to=" + server.URL + "/chat"}

	helm("package", "../../chart", "--version=1.2.3", "--app-version=1.2.3", "--destination="+dir)
	if err := run(t.Context(), args, io.Discard, t.Output()); err == nil || !strings.Contains(err.Error(), "make release") {
		t.Errorf("a release without images: %v", err)
	}
	architectures := []string{"amd64", "arm64"}
	for _, arch := range architectures {
		image := must(mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: arch}))
		if err := tarball.WriteToFile(filepath.Join(dir, "barrage_1.2.3_linux_"+arch+".image.tar"), must(name.NewTag("barrage:1.2.3")), image); err != nil {
			t.Fatal(err)
		}
	}
	var digest strings.Builder
	if err := run(t.Context(), args, &digest, t.Output()); err != nil {
		t.Fatal(err)
	}

	for i, version := range []string{":1.2.3", "@" + strings.TrimSpace(digest.String())} {
		image := must(remote.Image(must(name.ParseReference(prefix+"/barrage"+version)), remote.WithPlatform(v1.Platform{OS: "linux", Architecture: architectures[i]})))
		if got := must(image.ConfigFile()).Architecture; got != architectures[i] {
			t.Errorf("%s gets the image for %s", architectures[i], got)
		}
	}
	objects := helm("template", "barrage", "oci://"+prefix+"/charts/barrage", "--version=1.2.3", "--plain-http", "--kube-version=1.30.0",
		"--set=monitoring.dashboards.enabled=true,image.repository="+prefix+"/barrage")
	if !strings.Contains(objects, prefix+"/barrage:1.2.3") || !strings.Contains(objects, "service.json") {
		t.Errorf("the image or a dashboard is missing:\n%s", objects)
	}
}
