// Package rules_test checks rules that hold for all code: what may import what, which packages are pure, and how
// clocks and proxies are used.
package rules_test

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
)

const module = "github.com/barrage-im/barrage"

// pkg is what go list says about a package.
type pkg struct {
	ImportPath   string
	Dir          string
	Doc          string
	GoFiles      []string
	Imports      []string
	TestImports  []string
	XTestImports []string
}

// folder is the package's place in the repository; "" is main.go.
func (p pkg) folder() string { return folderOf(p.ImportPath) }

func folderOf(path string) string { return strings.TrimPrefix(strings.TrimPrefix(path, module), "/") }

func ours(path string) bool { return path == module || strings.HasPrefix(path, module+"/") }

// goList runs once for all tests, because it takes seconds.
var goList = sync.OnceValues(func() ([]byte, error) {
	cmd := exec.Command("go", "list", "-json=ImportPath,Dir,Doc,GoFiles,Imports,TestImports,XTestImports", "./...")
	cmd.Dir = "../../.."
	cmd.Stderr = os.Stderr
	return cmd.Output()
})

func listPackages(t *testing.T) []pkg {
	t.Helper()
	out, err := goList()
	if err != nil {
		t.Fatal("go list:", err)
	}
	var all []pkg
	for d := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p pkg
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal("go list:", err)
		}
		all = append(all, p)
	}
	if len(all) < 10 {
		t.Fatalf("go list names %d packages; the test looks at the wrong folder", len(all))
	}
	return all
}

// below says what each top-level folder may import, besides itself: protocol is below all parts, fleet
// is above them, and the parts between do not import each other.
var below = map[string][]string{
	"protocol":   nil,
	"filter":     {"protocol"},
	"core":       {"protocol"},
	"federation": {"protocol", "filter"},
	"predictor":  {"protocol"},
	"edge-node":  {"protocol", "filter"},
	"fleet":      {"protocol", "filter", "core", "federation", "predictor", "edge-node"},
}

// coretest is the only exception to below: it runs core's state machine for the edge's tests. Only tests may import it.
const coretest = "edge-node/coretest"

func isStateMachine(folder string) bool {
	return within(folder, "core/room") || within(folder, "core/machine")
}

// light are the packages that applications import. Each lists all that it may import of ours.
var light = map[string][]string{
	"protocol":           {"protocol/action", "protocol/wire"},
	"protocol/action":    nil,
	"protocol/wire":      nil,
	"protocol/history":   nil,
	"protocol/token":     {"protocol", "protocol/wire"},
	"protocol/transport": {"protocol", "protocol/ops/shrink", "protocol/peer/dialer", "protocol/peer/httpserver", "protocol/peer/socket"},
	"protocol/client":    {"protocol", "protocol/wire", "protocol/transport"},
	"filter":             {"filter/alphabet", "filter/fold"},
}

// standalone are the packages of decisions that import nothing of ours, so that their tests need no cluster.
var standalone = []string{"core/replica/election"}

// allowedImporters are the only folders that import a large dependency, so that it can be replaced there.
var allowedImporters = map[string][]string{
	"filippo.io/age":                          {"core/backup/location", "core", "fleet/gitops/restore"}, // the last two only in tests
	"go.mongodb.org/mongo-driver":             {"protocol/format/comments"},
	"github.com/minio/minio-go":               {"core/backup/location"},
	"github.com/KimMachineGun/automemlimit":   {"protocol/ops/memory"},
	"github.com/hashicorp/raft":               {"core/replica"},
	"github.com/hashicorp/raft-wal":           {"core/replica"},
	"github.com/cockroachdb/pebble":           {"core/replica/store"},
	"github.com/gorilla/websocket":            {"protocol/transport"},
	"google.golang.org/grpc/xds":              {"protocol/peer/mesh"},
	"google.golang.org/grpc/credentials/xds":  {"protocol/peer/mesh"},
	"go.opentelemetry.io":                     {"protocol/ops/trace"},
	"github.com/quic-go":                      {"protocol/transport"},
	"go.yaml.in/yaml":                         {"protocol/ops"},
	"github.com/cloudflare/ahocorasick":       {"filter"},
	"gonum.org/v1/gonum":                      {"predictor"},
	"golang.org/x/image":                      {"predictor/study/plot"},
	"github.com/prometheus/client_golang/api": {"predictor/demand"},
	"github.com/go-git":                       {"fleet/gitops/gitrepo", "fleet/gitops/rollout/gittest"},
	"github.com/fluxcd":                       {"fleet/gitops/flux/gen"},
	"sigs.k8s.io/kustomize":                   {"fleet/gitops/render"},
	"github.com/google/go-containerregistry":  {"fleet"},
	"github.com/google/licensecheck":          {"fleet/release/pack"},
	"github.com/aymanbagabas/go-udiff":        {"fleet"},
	"k8s.io/client-go":                        {"fleet", "predictor"},
}

// acmetest starts a CA for tests, with the rig.
const acmetest = "fleet/serve/acme/acmetest"

func within(path, folder string) bool { return path == folder || strings.HasPrefix(path, folder+"/") }

func top(folder string) string {
	first, _, _ := strings.Cut(folder, "/")
	return first
}

func TestPartsImportOnlyWhatIsBelowThem(t *testing.T) {
	for _, p := range listPackages(t) {
		part := top(p.folder())
		if part == "" || part == "docs" {
			continue // main.go knows all parts, and docs has only the tests of its pages
		}
		may, known := below[part]
		if !known {
			t.Errorf("%s is in no part of the architecture", p.folder())
		}
		for _, path := range slices.Concat(p.Imports, p.TestImports, p.XTestImports) {
			if p.folder() == coretest && isStateMachine(folderOf(path)) {
				continue
			}
			if to := top(folderOf(path)); ours(path) && to != part && !slices.Contains(may, to) {
				t.Errorf("%s imports %s; %s may import only %v", p.folder(), folderOf(path), part, may)
			}
		}
		for _, path := range p.Imports {
			if may, ok := light[p.folder()]; ok && ours(path) && !slices.Contains(may, folderOf(path)) {
				t.Errorf("%s imports %s, so every application that uses it would too", p.folder(), folderOf(path))
			}
			if slices.Contains(standalone, p.folder()) && ours(path) {
				t.Errorf("%s imports %s; it must get its inputs as arguments", p.folder(), folderOf(path))
			}
			if folderOf(path) == coretest || folderOf(path) == acmetest || folderOf(path) == "protocol/peer/outbound/outboundtest" {
				t.Errorf("%s imports %s, which is only for tests", p.folder(), folderOf(path))
			}
			if within(folderOf(path), "fleet/test/rig") && !within(p.folder(), "fleet/test") && p.folder() != "fleet/bench/suite" && p.folder() != acmetest {
				t.Errorf("%s imports %s, which is only for tests and benchmarks", p.folder(), folderOf(path))
			}
		}
	}
}

func TestHeavyDependenciesHaveOneDoor(t *testing.T) {
	for _, p := range listPackages(t) {
		for dependency, folders := range allowedImporters {
			isAllowedImporter := slices.ContainsFunc(folders, func(importer string) bool { return within(p.folder(), importer) })
			for _, path := range slices.Concat(p.Imports, p.TestImports, p.XTestImports) {
				if !isAllowedImporter && within(path, dependency) {
					t.Errorf("%s imports %s; only %v may", p.folder(), path, folders)
				}
			}
		}
	}
}

// The package comments are the map of the code.
func TestPackagesHaveDocComments(t *testing.T) {
	for _, p := range listPackages(t) {
		if len(p.GoFiles) > 0 && p.Doc == "" {
			t.Errorf("%s has no package comment", p.folder())
		}
	}
}
