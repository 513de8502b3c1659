//go:build linux

// Package build builds the lab's binaries and images, and caches them under a hash of
// their inputs, so that a second build costs nothing. The first build takes about ten
// minutes on two cores. Kubernetes, Flux and the lab are in one module, so the libraries
// that they share are compiled only once.
package build

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/fleet/test/lab/image"
)

// KubernetesVersion is the version of k8s.io/kubernetes in go.mod. The linker must set
// it, or the API server does not know its own version.
const KubernetesVersion = "v1.36.4"

// Images that every node has from the start.
const (
	PauseImage = "lab.local/pause:v1"
	DNSImage   = "lab.local/coredns:v1"
	ProbeImage = "lab.local/probe:v1"
)

// A target is a main package.
type target struct {
	name   string
	source string // a folder of the lab, or a package that a module requires
	image  string // name of an image of it that every node gets
}

var targets = []target{
	{"kube", "./kube", ""},
	{"coredns", "./coredns", DNSImage},
	{"pause", "./pause", PauseImage},
	{"probe", "./probe", ProbeImage},
	{"source-controller", "github.com/fluxcd/source-controller", ""},
	{"kustomize-controller", "github.com/fluxcd/kustomize-controller", ""},
	{"notification-controller", "github.com/fluxcd/notification-controller", ""},
	{"image-reflector-controller", "github.com/fluxcd/image-reflector-controller", ""},
	{"image-automation-controller", "github.com/fluxcd/image-automation-controller", ""},
}

// istiod is Istio's control plane, which has a module of its own. Only a test runs it;
// the lab's clusters do not.
var istiod = target{"istiod", "istio.io/istio/pilot/cmd/pilot-discovery", ""}

// unused are libraries that Flux's controllers import and never call in the lab: clients of
// clouds, code hosts and signing services. They are half of the controllers' source. We compile
// them without inlining, which saves a quarter of their compile time. Barrage must import none
// of them, or they would be compiled twice: with and without inlining.
var unused = []string{
	"cloud.google.com/go/auth", "cloud.google.com/go/iam", "cloud.google.com/go/kms", "cloud.google.com/go/monitoring",
	"cloud.google.com/go/pubsub", "cloud.google.com/go/storage", "github.com/Azure/", "github.com/DataDog/datadog-api-client-go",
	"github.com/alibabacloud-go/", "github.com/aws/", "github.com/cdevents/", "github.com/google/go-github", "github.com/huaweicloud/",
	"github.com/microsoft/", "github.com/notaryproject/", "github.com/sigstore/", "github.com/tetratelabs/", "gitlab.com/gitlab-org/",
	"go.mongodb.org/", "google.golang.org/api/",
}

// An Output has the paths of the results.
type Output struct {
	Kube   string            // the combined Kubernetes binary
	Images string            // folder of image archives, which every node has from the start
	Flux   map[string]string // images of Flux for the registry: OCI layouts by NAME:TAG
}

// Cache is the folder where results are kept.
func Cache() (string, error) {
	dir, err := os.UserCacheDir()
	return filepath.Join(dir, "barrage-lab"), err
}

// All builds everything that is not in the cache, from the lab's sources in dir. It
// writes its progress to log.
func All(ctx context.Context, dir, cache string, log io.Writer) (Output, error) {
	binaries, err := compile(ctx, dir, cache, log, targets...)
	if err != nil {
		return Output{}, err
	}

	out := Output{Kube: binaries["kube"], Flux: map[string]string{}}
	if out.Images, err = pack(cache, binaries); err != nil {
		return Output{}, err
	}

	mod, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	if err != nil {
		return Output{}, err
	}
	for _, t := range targets {
		if !strings.HasPrefix(t.source, "github.com/fluxcd/") {
			continue
		}

		layout := filepath.Join(filepath.Dir(binaries[t.name]), "image")
		if _, err := os.Stat(layout); err != nil {
			// Let the controllers collect garbage less often. Their manifests limit their
			// memory anyway, and CPU time is scarce, because three regions share it.
			if err := image.Layout(layout, binaries[t.name], "GOGC=400"); err != nil {
				return Output{}, fmt.Errorf("image of %s: %w", t.name, err)
			}
		}
		out.Flux["fluxcd/"+t.name+":"+required(string(mod), t.source)] = layout
	}
	return out, nil
}

// everything stands for all of the lab's own programs, in a list of names for Some.
const everything = "all"

// Some builds the named binaries, unless they are in the cache, and returns their paths.
// One command builds all binaries of a module: linking uses only one processor, so the
// others can already compile the next binary.
func Some(ctx context.Context, dir, cache string, names []string, log io.Writer) ([]string, error) {
	var own, mesh []target
	for _, name := range names {
		i := slices.IndexFunc(targets, func(t target) bool { return t.name == name })
		switch {
		case name == everything:
			own = append(own, targets...)
		case name == istiod.name:
			mesh = append(mesh, istiod)
		case i >= 0:
			own = append(own, targets[i])
		default:
			known := []string{everything, istiod.name}
			for _, t := range targets {
				known = append(known, t.name)
			}
			return nil, fmt.Errorf("no binary is called %q: there are %s", name, strings.Join(known, ", "))
		}
	}

	binaries, err := compile(ctx, dir, cache, log, own...)
	if err != nil {
		return nil, err
	}
	meshBinaries, err := compile(ctx, filepath.Join(dir, "istio"), cache, log, mesh...)
	if err != nil {
		return nil, err
	}

	var paths []string
	for _, name := range names {
		if name == everything {
			for _, t := range targets {
				paths = append(paths, binaries[t.name])
			}
			continue
		}
		paths = append(paths, cmp.Or(binaries[name], meshBinaries[name]))
	}
	return paths, nil
}

// required is the version of a module in a go.mod; empty if it is not there.
func required(mod, module string) string {
	for line := range strings.Lines(mod) {
		if f := strings.Fields(line); len(f) >= 2 && f[0] == module {
			return f[1]
		}
	}
	return ""
}

// pack makes the archives that nodes load. They are all in one folder, which is created
// again if one of them changes.
func pack(cache string, binaries map[string]string) (string, error) {
	sums := sha256.New()
	for _, t := range targets {
		if t.image != "" {
			fmt.Fprintln(sums, t.image, binaries[t.name])
		}
	}
	images := filepath.Join(cache, "images-"+hex.EncodeToString(sums.Sum(nil))[:16])
	if _, err := os.Stat(images); err == nil {
		return images, nil
	}

	staging, err := os.MkdirTemp(cache, "images-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(staging)
	for _, t := range targets {
		if t.image == "" {
			continue
		}
		if err := image.Pack(filepath.Join(staging, t.name+".tar"), t.image, binaries[t.name]); err != nil {
			return "", fmt.Errorf("image of %s: %w", t.name, err)
		}
	}
	return images, os.Rename(staging, images)
}

// compile builds the missing binaries of the module in dir with one command. It returns
// the paths of all binaries, by name.
func compile(ctx context.Context, dir, cache string, log io.Writer, wanted ...target) (map[string]string, error) {
	binaries := map[string]string{}
	var missing []target
	for _, t := range wanted {
		if binaries[t.name] != "" {
			continue // it is named twice
		}
		key, err := t.key(dir)
		if err != nil {
			return nil, fmt.Errorf("sources of %s: %w", t.name, err)
		}
		binaries[t.name] = filepath.Join(cache, key, t.name)
		if _, err := os.Stat(binaries[t.name]); err != nil {
			missing = append(missing, t)
		}
	}
	if len(missing) == 0 {
		return binaries, nil
	}

	if err := os.MkdirAll(cache, 0o755); err != nil {
		return nil, err
	}
	staging, err := os.MkdirTemp(cache, "build-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(staging)

	args := []string{"build", "-trimpath", "-buildvcs=false", "-ldflags", flags(), "-o", staging + "/"}
	for _, prefix := range unused {
		args = append(args, "-gcflags="+prefix+"...=-l -dwarf=false")
	}
	var names []string
	for _, t := range missing {
		args = append(args, t.source)
		names = append(names, t.name)
	}

	fmt.Fprintf(log, "building %s\n", strings.Join(names, ", "))
	began := time.Now()
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off", "GOGC=400") // collecting garbage less often saves the compiler a tenth of its time
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("build %s: %w", strings.Join(names, ", "), err)
	}

	for _, t := range missing {
		if err := os.MkdirAll(filepath.Dir(binaries[t.name]), 0o755); err != nil {
			return nil, err
		}
		if err := os.Rename(filepath.Join(staging, path.Base(t.source)), binaries[t.name]); err != nil {
			return nil, err
		}
	}
	fmt.Fprintf(log, "built %s in %.0f s\n", strings.Join(names, ", "), time.Since(began).Seconds())
	return binaries, nil
}

// key is a hash of the module's versions, the sources and the compiler.
func (t target) key(dir string) (string, error) {
	sum := sha256.New()
	fmt.Fprintln(sum, runtime.Version(), runtime.GOARCH, flags())
	files := []string{filepath.Join(dir, "go.mod"), filepath.Join(dir, "go.sum")}
	if strings.HasPrefix(t.source, ".") { // a folder of the lab; go.sum already covers other modules
		own, err := filepath.Glob(filepath.Join(dir, t.source, "*.go"))
		if err != nil {
			return "", err
		}
		if len(own) == 0 {
			return "", fmt.Errorf("%s has no Go files: %w", filepath.Join(dir, t.source), fs.ErrNotExist)
		}
		files = append(files, own...)
	}

	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			return "", err
		}
		fmt.Fprintln(sum, filepath.Base(f), len(b))
		sum.Write(b)
	}
	return t.name + "-" + hex.EncodeToString(sum.Sum(nil))[:16], nil
}

// flags are the same for all binaries, so that they can share compiled packages.
func flags() string {
	version := strings.SplitN(strings.TrimPrefix(KubernetesVersion, "v"), ".", 3)
	set := func(name, value string) string { return " -X k8s.io/component-base/version." + name + "=" + value }
	return "-s -w" + set("gitVersion", KubernetesVersion) + set("gitMajor", version[0]) + set("gitMinor", version[1]) +
		set("gitTreeState", "clean") + set("buildDate", "1970-01-01T00:00:00Z")
}
