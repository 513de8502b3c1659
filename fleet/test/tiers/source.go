package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A testID identifies a top-level test. Its fields are those of an event of go test -json.
type testID struct{ Package, Test string }

type test struct {
	testID
	tier        need.TierName
	inRaceBuild bool // the build constraints of its file allow the race detector
	inDevBuild  bool // they allow devTag
}

// A pkg is what the source of a package says about its tests.
type pkg struct {
	path       string
	folder     string // relative to the module, such as ./core
	tests      []test
	concurrent bool // the package or its tests use goroutines, locks or atomics
	noRace     bool // a file has noRaceDirective
	alone      bool // a file has aloneDirective

	needsKubernetes bool // its tests link kubernetesLibraries even with devTag
}

// A directive begins a comment. The reason follows it.
const (
	noRaceDirective = "//tiers:norace " // keeps the package from the race detector
	aloneDirective  = "//tiers:alone "  // runs the package by itself, after the others
)

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)($|\P{Ll})`)

// load reads the packages that match the patterns.
func load(ctx context.Context, patterns []string) ([]*pkg, error) {
	args := append([]string{"list", "-find", "-json=ImportPath,Module,Dir,GoFiles,TestGoFiles,XTestGoFiles,IgnoredGoFiles"}, patterns...)
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}

	var packages []*pkg
	known := map[string]bool{}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var listed struct {
			ImportPath, Dir                    string
			Module                             struct{ Path, Dir string }
			GoFiles, TestGoFiles, XTestGoFiles []string
			IgnoredGoFiles                     []string
		}
		if err := d.Decode(&listed); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}

		p := &pkg{path: listed.ImportPath, folder: "." + strings.TrimPrefix(listed.ImportPath, listed.Module.Path)}
		for _, name := range slices.Concat(listed.GoFiles, listed.TestGoFiles, listed.XTestGoFiles) {
			if err := p.readFile(filepath.Join(listed.Dir, name)); err != nil {
				return nil, err
			}
		}
		for _, name := range listed.IgnoredGoFiles {
			if err := rejectHiddenTests(filepath.Join(listed.Dir, name)); err != nil {
				return nil, err
			}
		}

		imports := importGraph{module: listed.Module.Path, root: listed.Module.Dir, needs: known}
		p.needsKubernetes = imports.testsNeedKubernetes(listed.Dir)
		packages = append(packages, p)
	}
	return packages, nil
}

func (p *pkg) readFile(name string) error {
	text, err := os.ReadFile(name)
	if err != nil {
		return err
	}

	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, text, parser.SkipObjectResolution)
	if err != nil {
		return err
	}

	p.noRace = p.noRace || bytes.Contains(text, []byte("\n"+noRaceDirective))
	p.alone = p.alone || bytes.Contains(text, []byte("\n"+aloneDirective))

	inRaceBuild, err := withTag("race").MatchFile(filepath.Split(name))
	if err != nil {
		return err
	}
	inDevBuild, err := withTag(devTag).MatchFile(filepath.Split(name))
	if err != nil {
		return err
	}

	declarations := map[ast.Node]bool{}
	for _, decl := range file.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if !ok || !isTest(name, f) {
			continue
		}
		call, tier := declaredTier(f)
		declarations[call] = true
		p.tests = append(p.tests, test{testID{p.path, f.Name.Name}, tier, inRaceBuild, inDevBuild})
	}

	for node := range ast.Preorder(file) {
		p.concurrent = p.concurrent || isConcurrent(node)
		// No target would run a test whose tier is declared in a helper or a subtest.
		if isTierCall(node) && !declarations[node] {
			return fmt.Errorf("%s: need.Tier must be the first statement of a test, with a constant such as need.Slow", files.Position(node.Pos()))
		}
	}
	return nil
}

// rejectHiddenTests checks a file that the default build leaves out. If only the dev build or the race
// detector's build has it, its tests would be in no plan, and might never run.
func rejectHiddenTests(name string) error {
	for _, tag := range []string{devTag, "race"} {
		isInBuild, err := withTag(tag).MatchFile(filepath.Split(name))
		if err != nil {
			return err
		}
		if !isInBuild {
			continue
		}

		var hidden pkg
		if err := hidden.readFile(name); err != nil {
			return err
		}
		if len(hidden.tests) > 0 {
			return fmt.Errorf("%s: no target runs tests that need the build tag %s; move %s to a file without it", name, tag, hidden.tests[0].Test)
		}
	}
	return nil
}

func isTest(file string, f *ast.FuncDecl) bool {
	return strings.HasSuffix(file, "_test.go") && f.Recv == nil && f.Body != nil &&
		testName.MatchString(f.Name.Name) && f.Name.Name != "TestMain"
}

// declaredTier returns the tier of a test, and the call that declares it, if there is a valid one.
func declaredTier(f *ast.FuncDecl) (ast.Node, need.TierName) {
	if len(f.Body.List) == 0 {
		return nil, need.Quick
	}
	first, ok := f.Body.List[0].(*ast.ExprStmt)
	if !ok || !isTierCall(first.X) {
		return nil, need.Quick
	}

	constant, ok := strings.CutPrefix(types.ExprString(first.X.(*ast.CallExpr).Args[1]), "need.")
	tiers, err := need.ParseTiers(strings.ToLower(constant))
	if !ok || err != nil {
		return nil, need.Quick
	}
	return first.X, tiers[0]
}

func isTierCall(node ast.Node) bool {
	call, ok := node.(*ast.CallExpr)
	return ok && len(call.Args) == 2 && types.ExprString(call.Fun) == "need.Tier"
}

func isConcurrent(node ast.Node) bool {
	switch n := node.(type) {
	case *ast.GoStmt:
		return true
	case *ast.ImportSpec:
		return n.Path.Value == `"sync/atomic"`
	case *ast.SelectorExpr:
		return slices.Contains([]string{"Go", "AfterFunc", "Mutex", "RWMutex"}, n.Sel.Name)
	}
	return false
}
