package released

import (
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// Programs that compile with the last release also compile with the working tree. Each release
// was compared with the one before it, so that covers all of them.
func TestGoPackagesStayCompatible(t *testing.T) {
	need.Tier(t, need.Upgrade)
	release := t.TempDir()
	check(t, rig.CheckOut(rig.LastRelease, release))
	t.Chdir("../../..")

	broken, added := compareModules(t, release, ".", read(t, "go"))

	corrected := read(t, corrections)
	for _, change := range broken {
		if !slices.Contains(corrected, "apidiff | "+change) {
			t.Errorf("%s\nSomebody may use this: bring it back, beside the new names if there are any. See %s/README.md.", change, folder)
		}
	}
	for _, change := range added {
		t.Errorf("%s\nThe next release would promise this name forever. Move it to an internal package, such as one below protocol/rpc.", change)
	}
}

func TestChangesOfGoPackagesAreJudged(t *testing.T) {
	release := writeModule(t, map[string]string{
		"sdk/sdk.go":              `package sdk; import "MODULE/hidden"; type Kind = hidden.Kind; func Dial() {}; func Join(string) {}`,
		"hidden/hidden.go":        `package hidden; type Kind int; func (Kind) Name() {}; func Helper() {}`,
		"protocol/rpc/rpc.go":     `package rpc; const Level = 5; const LevelClear = 5`,
		"protocol/rpc/core.pb.go": `package rpc; type Client interface{ Read() }; type Room struct{}`,
	})
	tree := writeModule(t, map[string]string{
		"sdk/sdk.go":              `package sdk; import "MODULE/hidden"; type Kind = hidden.Kind; func Join(int) {}; func Leave() {}`,
		"hidden/hidden.go":        `package hidden; type Kind int`,
		"later/later.go":          `package later`,
		"protocol/rpc/rpc.go":     `package rpc; const Level = 6; const LevelClear = 6; func Helper() {}; func (*Room) IsOpen() {}`,
		"protocol/rpc/core.pb.go": `package rpc; type Client interface{ Read(); Write() }; type Room struct{ Name string }; type Pin struct{}`,
	})

	broken, added := compareModules(t, release, tree, []string{"later", "protocol/rpc", "sdk"})

	wantBroken := []string{
		"protocol/rpc: LevelClear: value changed from 5 to 6",
		"sdk: Dial: removed",
		"sdk: Join: changed from func(string) to func(int)",
		"sdk: Kind.Name: removed",
	}
	if !slices.Equal(broken, wantBroken) {
		t.Errorf("the incompatible changes are %q, want %q", broken, wantBroken)
	}

	wantAdded := []string{"protocol/rpc: (*Room).IsOpen: added", "protocol/rpc: Helper: added"}
	if !slices.Equal(added, wantAdded) {
		t.Errorf("the unwanted additions are %q, want %q", added, wantAdded)
	}
}

// writeModule returns the folder of a module that has our path and the given files.
func writeModule(t *testing.T, files map[string]string) string {
	root := t.TempDir()
	files["go.mod"] = "module MODULE\ngo 1.27"

	for name, text := range files {
		path := filepath.Join(root, name)
		check(t, os.MkdirAll(filepath.Dir(path), 0o755))
		check(t, os.WriteFile(path, []byte(strings.ReplaceAll(text, "MODULE", module)), 0o600))
	}
	return root
}

// compareModules compares the public packages of two copies of the module. It returns the incompatible
// changes, and the names that were added to protocol/rpc by hand.
func compareModules(t *testing.T, release, tree string, public []string) (broken, added []string) {
	// A package that has become public since the release has promised nothing yet.
	public = slices.DeleteFunc(slices.Clone(public), func(dir string) bool { return !isPackage(filepath.Join(release, dir)) })
	before := loadAPI(t, release, public)
	after := loadAPI(t, tree, public)

	for _, dir := range public {
		oldPackage := before.packages[module+"/"+dir]
		newPackage := after.packages[module+"/"+dir]
		isRPC := newPackage.Path() == rpcPath

		changes := slices.Concat(apidiff.Changes(oldPackage, newPackage).Changes, changesBehindAliases(oldPackage, after))
		for _, change := range changes {
			isAddition := strings.HasSuffix(change.Message, ": added")

			switch {
			case isAddition && after.isGenerated(newPackage, change):
				// A schema may grow, although that adds methods to the interfaces of its services.
			case isRPC && isAddition && mirrorsSchema(change):
				// So may the structs that stand for a message of the schema.
			case isRPC && strings.HasPrefix(change.Message, "Level: value changed"):
				// The highest level rises with new formats.
			case !change.Compatible:
				broken = append(broken, dir+": "+change.Message)
			case isRPC && isAddition:
				added = append(added, dir+": "+change.Message)
			}
		}
	}

	slices.Sort(broken)
	slices.Sort(added)
	return broken, added
}

// An api has the type information of some packages and of all that they import.
type api struct {
	packages  map[string]*types.Package // by import path
	positions *token.FileSet
}

func loadAPI(t *testing.T, root string, dirs []string) api {
	loaded := api{packages: map[string]*types.Package{}, positions: token.NewFileSet()}

	var patterns []string
	for _, dir := range dirs {
		patterns = append(patterns, "./"+dir)
	}
	config := &packages.Config{Context: t.Context(), Dir: root, Fset: loaded.positions, Mode: packages.NeedName | packages.NeedTypes}
	roots, err := packages.Load(config, patterns...)
	check(t, err)

	for _, p := range roots {
		if len(p.Errors) > 0 {
			t.Fatalf("load %s in %s: %v", p.PkgPath, root, p.Errors)
		}
		loaded.packages[p.PkgPath] = p.Types
		for _, imported := range p.Types.Imports() {
			loaded.packages[imported.Path()] = imported
		}
	}
	return loaded
}

// changesBehindAliases returns the changes of our types that a package offers under an alias. apidiff
// itself compares only the names of types from other packages.
func changesBehindAliases(oldPackage *types.Package, after api) (changes []apidiff.Change) {
	for _, name := range oldPackage.Scope().Names() {
		alias, isType := oldPackage.Scope().Lookup(name).(*types.TypeName)
		if !isType || !alias.IsAlias() || !alias.Exported() {
			continue
		}
		target, isNamed := types.Unalias(alias.Type()).(*types.Named)
		if !isNamed || target.Obj().Pkg() == nil || target.Obj().Pkg() == oldPackage {
			continue
		}

		// If the home is gone, apidiff has reported that the alias names another type.
		oldHome := target.Obj().Pkg()
		newHome := after.packages[oldHome.Path()]
		if newHome == nil || !strings.HasPrefix(newHome.Path(), module) {
			continue
		}

		for _, change := range apidiff.Changes(oldHome, newHome).Changes {
			if owner, _ := subjectOf(change); !change.Compatible && owner == target.Obj().Name() {
				changes = append(changes, change)
			}
		}
	}
	return changes
}

// isGenerated reports whether protoc has written the declaration that a change is about.
func (a api) isGenerated(pkg *types.Package, change apidiff.Change) bool {
	name, member := subjectOf(change)
	declaration := pkg.Scope().Lookup(name)
	if declaration != nil && member != "" {
		declaration, _, _ = types.LookupFieldOrMethod(declaration.Type(), true, pkg, member)
	}
	return declaration != nil && strings.HasSuffix(a.positions.Position(declaration.Pos()).Filename, ".pb.go")
}

// mirrorsSchema reports whether a change adds a field of the message Publish to its hand-written codec.
func mirrorsSchema(change apidiff.Change) bool {
	name, member := subjectOf(change)
	_, inSchema := reflect.TypeFor[rpc.Publish]().FieldByName(member)
	return inSchema && (name == "PublishContent" || name == "PublishView")
}

// subject matches the beginning of apidiff's messages:
//
//	Dial: removed
//	Room.Name: added
//	(*Room).IsOpen: added
var subject = regexp.MustCompile(`^\(?\*?(\w*)\)?(?:\.(\w+))?`)

// subjectOf returns the package-level name that a change is about, and its field or method, if any.
func subjectOf(change apidiff.Change) (name, member string) {
	match := subject.FindStringSubmatch(change.Message)
	return match[1], match[2]
}
