package rules_test

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// heavy are packages that make the program much larger or slower to start (ADR 33). Each
// has the packages that may import it.
var heavy = map[string][]string{
	// If a program executes a template, the linker keeps every exported method. The code
	// of these importers that does so is never reached.
	"text/template": {"html/template", "github.com/hashicorp/go-msgpack/v2/codec"},
	"html/template": {"net/rpc"},

	// These bring every API group of Kubernetes.
	"k8s.io/client-go/kubernetes/scheme": nil,
	"k8s.io/client-go/discovery":         nil,

	"gonum.org/v1/plot": nil, // twelve fonts
}

func TestProgramHasNoHeavyPackages(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "go", "list", "-tags=grpcnotrace", "-deps", "-f", `{{.ImportPath}} {{join .Imports " "}}`, module)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatal("go list:", err)
	}
	for line := range strings.Lines(string(out)) {
		importer, imports, _ := strings.Cut(line, " ")
		for path := range strings.FieldsSeq(imports) {
			if allowed, found := heavy[path]; found && !slices.Contains(allowed, importer) {
				t.Errorf("%s imports %s, which makes the program much larger; see ADR 33", importer, path)
			}
		}
	}
}
