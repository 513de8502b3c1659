package pack

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/google/licensecheck"
)

// licensesName is the file of all licence texts, in archives and images.
const licensesName = "LICENSES.txt"

// A component is something that is in a program or an image, and has a licence of its own.
type component struct {
	name    string
	version string
	module  bool              // the name is the path of a Go module, or stdlib
	sum     string            // of a module, as in go.sum
	license string            // SPDX expression; empty: no text was recognised
	texts   map[string][]byte // licences and notices, by their path in the source
}

// What "go list" says about a package and its module.
type (
	listedPackage struct {
		ImportPath, Dir string
		Module          *listedModule
	}
	listedModule struct {
		Path, Version, Dir, Sum string
		Main                    bool
		Replace                 *listedModule
	}
)

// findComponents returns the main module, and everything else that is linked into pkg.
func findComponents(ctx context.Context, g toolchain, pkg string) (self component, others []component, err error) {
	out, err := g.run(ctx, "list", "-deps", "-json=ImportPath,Dir,Module", pkg)
	if err != nil {
		return component{}, nil, err
	}
	std, err := standardLibrary(ctx, g)
	if err != nil {
		return component{}, nil, err
	}
	others = []component{std}

	// Group the packages by the path of their module.
	modules := map[string]*listedModule{}
	folders := map[string][]string{}
	list := json.NewDecoder(bytes.NewReader(out))
	for list.More() {
		var p listedPackage
		if err := list.Decode(&p); err != nil {
			return component{}, nil, fmt.Errorf("read the output of go list: %w", err)
		}
		if p.Module == nil {
			continue // the standard library
		}

		modules[p.Module.Path] = p.Module
		folders[p.Module.Path] = append(folders[p.Module.Path], p.Dir)
		data, err := embeddedIn(p)
		if err != nil {
			return component{}, nil, err
		}
		others = append(others, data...)
	}

	for _, path := range slices.Sorted(maps.Keys(modules)) {
		m := modules[path]
		c := component{name: path, version: m.Version, sum: m.Sum, module: true}
		if replacement := m.Replace; replacement != nil {
			c.version = replacement.Version
			c.sum = replacement.Sum
			if replacement.Version != "" { // a folder has neither a version nor a module path
				c.name = replacement.Path
			}
		}

		if err := c.readTexts(m.Dir, folders[path]); err != nil {
			return component{}, nil, fmt.Errorf("module %s: %w", path, err)
		}
		if m.Main {
			self = c
		} else {
			others = append(others, c)
		}
	}
	return self, others, nil
}

func standardLibrary(ctx context.Context, g toolchain) (component, error) {
	out, err := g.run(ctx, "env", "GOVERSION", "GOROOT")
	if err != nil {
		return component{}, err
	}

	version, root, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	c := component{name: "stdlib", version: strings.TrimPrefix(version, "go"), module: true}
	if err := c.readTexts(root, nil); err != nil {
		// Some package managers move the licence out of the installation. Go's own
		// modules, which its library vendors, have the same text.
		if c.readTexts(filepath.Join(root, "src/vendor/golang.org/x/net"), nil) != nil {
			return component{}, fmt.Errorf("the Go installation %s has no licence text; use one from go.dev", root)
		}
	}
	return c, nil
}

var (
	// licenseFile matches LICENSE, License.md, LICENSE-MIT, COPYING and the like.
	licenseFile = regexp.MustCompile(`(?i)^((un)?licen[cs]e|copying)([-._].*)?$`)
	// noticeFile matches files that accompany a licence.
	noticeFile = regexp.MustCompile(`(?i)^(notice|patents|copyright)(\.txt|\.md)?$`)
	// licenseFolder matches folders with the licences of code that a module has taken over.
	licenseFolder = regexp.MustCompile(`(?i)^(third[-_]party[-_])?licen[cs]es$`)
	// otherFile matches source code, and the licences of a module's documentation.
	otherFile = regexp.MustCompile(`\.(go|docs)$`)
)

// readTexts reads the licences and notices that apply to some folders of the module at
// root: those in each folder, and in the folders above it.
func (c *component) readTexts(root string, folders []string) error {
	search := map[string]bool{root: true}
	for _, dir := range folders {
		for ; len(dir) > len(root); dir = filepath.Dir(dir) {
			search[dir] = true
		}
	}

	var names []string // relative to root
	var hasRootLicense bool
	for dir := range search {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return err
		}
		for _, e := range entries {
			name := filepath.Join(".", strings.TrimPrefix(dir, root), e.Name())
			switch {
			case e.IsDir() && licenseFolder.MatchString(e.Name()):
				inside, err := os.ReadDir(filepath.Join(root, name))
				if err != nil {
					return err
				}
				for _, text := range inside {
					if !text.IsDir() && !otherFile.MatchString(text.Name()) {
						names = append(names, filepath.Join(name, text.Name()))
					}
				}
			case e.IsDir() || otherFile.MatchString(name):
				// Neither a licence nor a notice, whatever its name.
			case licenseFile.MatchString(e.Name()):
				names = append(names, name)
				hasRootLicense = hasRootLicense || dir == root
			case noticeFile.MatchString(e.Name()):
				names = append(names, name)
			}
		}
	}
	if !hasRootLicense {
		return fmt.Errorf("%s has no licence text, so the code may not be distributed; use a version that has one, or remove the dependency", root)
	}

	c.texts = map[string][]byte{}
	licenseIDs := map[string]bool{}
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			return err
		}
		c.texts[filepath.ToSlash(name)] = text

		if licenseFile.MatchString(filepath.Base(name)) {
			for _, match := range licensecheck.Scan(text).Match {
				licenseIDs[match.ID] = true
			}
		}
	}
	c.license = strings.Join(slices.Sorted(maps.Keys(licenseIDs)), " AND ")
	return nil
}

// Licenses returns the licence texts of everything in the programs and their images.
func Licenses(programs []Program) []byte {
	var all []component
	for _, p := range programs {
		all = append(all, p.components...)
	}
	if hasImage(programs) {
		all = append(all, certificates())
	}
	return licenseTexts(programs[0].self, all)
}

const licensesHead = `Licences of Barrage %s

Barrage's own licence comes first. Then follow the licences and notices of the Go
modules and the data that it contains; "stdlib" is Go's runtime and standard library.
This command fetches the source of a module: go mod download -json NAME@VERSION
`

// licenseTexts joins the texts of the components. A component may be given several times,
// because each platform links other packages of a module.
func licenseTexts(self component, others []component) []byte {
	var out bytes.Buffer
	fmt.Fprintf(&out, licensesHead, self.version)

	others = slices.SortedStableFunc(slices.Values(others), func(a, b component) int { return cmp.Compare(a.name, b.name) })
	written := map[string]bool{}
	for _, c := range slices.Concat([]component{self}, others) {
		for _, name := range slices.Sorted(maps.Keys(c.texts)) {
			title := strings.TrimSpace(c.name+" "+c.version) + ": " + name
			if !written[title] {
				written[title] = true
				fmt.Fprintf(&out, "\n%[1]s\n%[2]s\n%[1]s\n\n%[3]s\n", strings.Repeat("=", 80), title, bytes.TrimRight(c.texts[name], "\n"))
			}
		}
	}
	return out.Bytes()
}
