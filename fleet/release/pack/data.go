package pack

import (
	"bytes"
	_ "embed"
	"encoding/pem"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"runtime/debug"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

const barrage = "github.com/barrage-im/barrage/"

// embedded lists the third-party data that is compiled into packages. docs/reference/third-party.md describes it.
var embedded = []struct {
	pkg, name, license string
	text               string // file, relative to the package's module
}{
	{barrage + "filter/alphabet", "Unicode CLDR", "Unicode-DFS-2016", "filter/fold/gen/data/LICENSE.unicode"},
	{barrage + "filter/fold", "Unicode data", "Unicode-DFS-2016", "filter/fold/gen/data/LICENSE.unicode"},
	{barrage + "filter/fold", "OpenCC data", "Apache-2.0", "filter/fold/gen/data/LICENSE.opencc"},
	{barrage + "filter/corpus", "jieba dictionary", "MIT", "filter/corpus/data/LICENSE.jieba"},
	{barrage + "filter/corpus", "SCOWL word lists", ownTerms + "SCOWL", "filter/corpus/data/LICENSE.scowl"},
	{barrage + "fleet/gitops/flux", "Flux manifests", "Apache-2.0", "LICENSE"}, // Flux has the same licence text as Barrage
	{"golang.org/x/image/font/gofont/goregular", "Go fonts", "BSD-3-Clause", "font/gofont/ttfs/README"},
}

func embeddedIn(p listedPackage) ([]component, error) {
	var all []component
	for _, e := range embedded {
		if e.pkg != p.ImportPath {
			continue
		}
		text, err := os.ReadFile(filepath.Join(p.Module.Dir, e.text))
		if err != nil {
			return nil, fmt.Errorf("read the licence of %s: %w", e.name, err)
		}
		all = append(all, component{name: e.name, license: e.license, texts: map[string][]byte{path.Base(e.text): text}})
	}
	return all, nil
}

// roots is the module that an image's certificates come from.
const roots = "golang.org/x/crypto/x509roots/fallback"

//go:embed mpl-2.0.txt
var mozillaLicense []byte

// certificates returns the component that stands for an image's root certificates. It has Mozilla's licence,
// because an image contains only Mozilla's data, and none of the module's code.
func certificates() component {
	c := component{name: roots, module: true, license: "MPL-2.0", texts: map[string][]byte{"Mozilla's root certificates": mozillaLicense}}
	if own, ok := debug.ReadBuildInfo(); ok {
		for _, m := range own.Deps {
			if m.Path == roots {
				c.version, c.sum = m.Version, m.Sum
			}
		}
	}
	return c
}

// rootCAs returns the root certificates that Mozilla trusts without conditions. A
// PEM file cannot express a condition, such as a date after which issued certificates
// are not trusted.
func rootCAs() []byte {
	var all bytes.Buffer
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			all.Write(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate}))
		}
	}
	return all.Bytes()
}
