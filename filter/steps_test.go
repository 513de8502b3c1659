package filter_test

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// countingEnv is set for the test binary whose filter counts its steps.
const countingEnv = "BARRAGE_TEST_COUNTS_STEPS"

// withSteps runs a test against a copy of this package that counts its steps. A step is a
// function call or one round of a loop. Unlike a time, the count is the same on every
// machine, and the real filter needs no counter. Work inside other packages is not counted.
func withSteps(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	if os.Getenv(countingEnv) != "" {
		test(t)
		return
	}
	if testing.Short() {
		t.Skip("compiles the package again")
	}
	cmd := exec.CommandContext(t.Context(), need.Program(t, "go"), "test", "-vet=off", "-count=1", "-v",
		"-overlay", countingOverlay(t), "-run", "^"+t.Name()+"$", ".")
	cmd.Env = append(os.Environ(), countingEnv+"=1")
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Fatalf("the test did not pass with counted steps: %v", err)
	}
}

// steps returns how many steps the filter takes during work. It is for tests that run in
// withSteps.
func steps(t *testing.T, work func()) int {
	t.Helper()
	filter.Steps = 0
	work()
	if filter.Steps == 0 {
		t.Fatal("no step was counted")
	}
	return filter.Steps
}

// countingOverlay writes counting copies of the package's sources. It returns the file for
// the go command's flag -overlay.
func countingOverlay(t *testing.T) string {
	t.Helper()
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	dir, copies := t.TempDir(), map[string]string{}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		copies[name] = filepath.Join(dir, name)
		if err := os.WriteFile(copies[name], countingSource(t, name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": copies})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(path, overlay, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// countingSource returns a source file in which every function and loop begins with Steps++.
func countingSource(t *testing.T, name string) []byte {
	t.Helper()
	source, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	var braces []token.Pos
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.FuncDecl:
			braces = append(braces, n.Body.Lbrace)
		case *ast.FuncLit:
			braces = append(braces, n.Body.Lbrace)
		case *ast.ForStmt:
			braces = append(braces, n.Body.Lbrace)
		case *ast.RangeStmt:
			braces = append(braces, n.Body.Lbrace)
		}
	}
	slices.Sort(braces)
	for _, brace := range slices.Backward(braces) {
		source = slices.Insert(source, files.Position(brace).Offset+1, []byte("Steps++;")...)
	}
	return source
}
