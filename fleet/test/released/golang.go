package released

import (
	"slices"
	"testing"
)

// goPackages lists the folders of the public Go packages. TestGoPackagesStayCompatible checks their contents.
func goPackages(t *testing.T) []string {
	public := read(t, "go")
	for dir, page := range imported(pages(t)) {
		if isPackage(dir) && !slices.Contains(public, dir) {
			t.Errorf("%s tells users to import %s, so it is API. Add that folder to %s/go.txt.", page, dir, folder)
		}
	}

	return slices.DeleteFunc(public, func(dir string) bool { return !isPackage(dir) })
}
