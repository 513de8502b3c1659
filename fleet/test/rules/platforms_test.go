package rules_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// All code and tests type-check for the platforms of a release. Compiling the libraries for
// another platform takes minutes, so only their declarations are read.
func TestCodeCompilesForOtherPlatforms(t *testing.T) {
	need.Tier(t, need.Lint)
	top, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	parse := func(files *token.FileSet, name string, text []byte) (*ast.File, error) {
		file, err := parser.ParseFile(files, name, text, parser.SkipObjectResolution)
		if err == nil && !strings.HasPrefix(name, top+string(filepath.Separator)) {
			for _, d := range file.Decls {
				if f, ok := d.(*ast.FuncDecl); ok {
					f.Body = nil
				}
			}
		}
		return file, err
	}
	for _, system := range []string{"darwin", "linux"} {
		all, err := packages.Load(&packages.Config{
			Context: t.Context(), Dir: top, Tests: true, ParseFile: parse,
			Env:  append(os.Environ(), "GOOS="+system, "GOARCH=arm64", "CGO_ENABLED=0"),
			Mode: packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedSyntax | packages.NeedTypes,
		}, "./...")
		if err != nil || len(all) < 100 {
			t.Fatalf("%s: %d packages, %v", system, len(all), err)
		}
		for _, p := range all {
			if strings.HasSuffix(p.ID, ".test") { // the main function that go test generates
				continue
			}
			for _, err := range p.Errors {
				t.Errorf("%s/arm64: %v", system, err)
			}
		}
	}
}
