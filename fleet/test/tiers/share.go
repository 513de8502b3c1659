package main

import (
	"errors"
	"go/build"
	"path/filepath"
	"slices"
	"strings"
)

// A share is the part of the quick tests that one make target runs. There are two ways to run each
// of them once: dev and kubernetes for a developer, or unraced and rest for CI.
type share string

const (
	shareAll share = "all"

	shareDev        share = "dev"        // those that work with the small build of make run
	shareKubernetes share = "kubernetes" // the others

	shareUnraced share = "unraced" // those of dev that CI does not run under the race detector
	shareRest    share = "rest"    // the others
)

func (s *share) set(text string) error {
	*s = share(text)
	if !slices.Contains([]share{shareAll, shareDev, shareKubernetes, shareUnraced, shareRest}, *s) {
		return errors.New("want all, dev, kubernetes, unraced or rest")
	}
	return nil
}

// includes reports whether a quick test belongs to the share.
func (s share) includes(p *pkg, t test) bool {
	isDev := t.inDevBuild && !p.needsKubernetes
	isUnraced := isDev && !raceAuto.selects(p, t)

	switch s {
	case shareDev:
		return isDev
	case shareKubernetes:
		return !isDev
	case shareUnraced:
		return isUnraced
	case shareRest:
		return !isUnraced
	default:
		return true
	}
}

// usesDevBuild reports whether the share is compiled with devTag.
func (s share) usesDevBuild() bool { return s == shareDev || s == shareUnraced }

// devTag is the build tag that leaves Kubernetes, Flux and xDS out of the program.
const devTag = "devonly"

// kubernetesLibraries are the prefixes of the import paths that only deployments on Kubernetes need. They
// take as long to compile as the rest of the program.
var kubernetesLibraries = []string{
	"github.com/fluxcd/",
	"github.com/go-git/",
	"github.com/google/go-containerregistry/",
	"google.golang.org/grpc/xds",
	"k8s.io/",
	"sigs.k8s.io/kustomize/",
}

// An importGraph finds out which packages need kubernetesLibraries even with devTag. It reads only
// our own source, because go list would first download the libraries.
type importGraph struct {
	module, root string          // the module's path and its folder
	needs        map[string]bool // by import path, for the packages that were read
}

// testsNeedKubernetes reports whether the test binary of the package in dir links one of the libraries.
func (g *importGraph) testsNeedKubernetes(dir string) bool {
	p, isLeftOut := readDevPackage(dir)
	return isLeftOut || slices.ContainsFunc(slices.Concat(p.Imports, p.TestImports, p.XTestImports), g.needsKubernetes)
}

func (g *importGraph) needsKubernetes(path string) bool {
	folder, isOurs := strings.CutPrefix(path, g.module+"/")
	if !isOurs {
		return slices.ContainsFunc(kubernetesLibraries, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
	}
	if needs, wasRead := g.needs[path]; wasRead {
		return needs
	}

	// This entry ends the search in an import cycle, which the compiler then reports.
	g.needs[path] = false

	p, isLeftOut := readDevPackage(filepath.Join(g.root, folder))
	g.needs[path] = isLeftOut || slices.ContainsFunc(p.Imports, g.needsKubernetes)
	return g.needs[path]
}

// readDevPackage reads the imports of a package, and reports whether devTag leaves out all of its files.
// Other errors, such as a mistyped import, are left to the compiler, which names the file and the line.
func readDevPackage(dir string) (p *build.Package, isLeftOut bool) {
	p, err := withTag(devTag).ImportDir(dir, 0)
	_, hasNoFiles := errors.AsType[*build.NoGoError](err)
	return p, hasNoFiles && len(p.IgnoredGoFiles) > 0
}

// withTag returns the build context of this platform with a build tag.
func withTag(tag string) *build.Context {
	context := build.Default
	context.BuildTags = []string{tag}
	return &context
}
