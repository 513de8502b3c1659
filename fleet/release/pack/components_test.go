package pack

import (
	"bytes"
	"debug/buildinfo"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	spdx "github.com/spdx/tools-golang/json"
	"github.com/spdx/tools-golang/spdxlib"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const repository = "../../../"

// A dependency without a known licence is noticed when it is added, not on the day of a
// release. Nothing is compiled for this.
func TestComponentsHaveKnownLicences(t *testing.T) {
	need.Tier(t, need.Slow)
	platforms, err := ParsePlatforms("linux/amd64,darwin/arm64", Platforms("linux", "darwin"))
	if err != nil {
		t.Fatal(err)
	}
	var programs []Program
	for _, platform := range platforms {
		self, others, err := findComponents(t.Context(), toolchain{repository, platform, t.Output()}, ".")
		if err != nil {
			t.Fatal(err)
		}
		programs = append(programs, Program{Platform: platform, info: new(buildinfo.BuildInfo), self: self, components: others})
	}
	list, err := SPDX(programs)
	if err != nil {
		t.Fatal(err)
	}
	document, err := spdx.Read(bytes.NewReader(list))
	if err != nil {
		t.Fatal(err)
	}
	if err := spdxlib.ValidateDocument(document); err != nil || len(document.OtherLicenses) != 1 {
		t.Errorf("%v; %d licences outside SPDX's list, want that of SCOWL", err, len(document.OtherLicenses))
	}
	known := []string{"Apache-2.0", "BSD-2-Clause", "BSD-3-Clause", "ISC", "MIT", "MPL-2.0", "Unicode-DFS-2016", "LicenseRef-SCOWL"}
	licenses := map[string]string{}
	for _, p := range document.Packages {
		licenses[p.PackageName] = p.PackageLicenseDeclared
		for id := range strings.SplitSeq(p.PackageLicenseDeclared, " AND ") {
			if !slices.Contains(known, id) {
				t.Errorf("%s has the licence %s; if Barrage may be distributed with it, add it to this test", p.PackageName, id)
			}
		}
	}
	want := map[string]string{"github.com/hashicorp/raft": "MPL-2.0", "google.golang.org/grpc": "Apache-2.0", "github.com/quic-go/quic-go": "MIT"}
	for _, e := range embedded {
		want[e.name] = e.license
	}
	for name, license := range want {
		if licenses[name] != license {
			t.Errorf("%s is listed with the licence %q, want %s", name, licenses[name], license)
		}
	}
}

func TestThirdPartyPageListsPackedData(t *testing.T) {
	page, err := os.ReadFile(repository + "docs/reference/third-party.md")
	if err != nil {
		t.Fatal(err)
	}
	var named, packed []string
	for _, row := range regexp.MustCompile(`(?m)(?:\(\.\./\.\./(\S+)\)|`+"`(\\S+)`"+` of the module) \|$`).FindAllSubmatch(page, -1) {
		named = append(named, string(row[1])+string(row[2]))
	}
	for _, e := range embedded {
		packed = append(packed, e.text)
	}
	if !slices.Equal(named, packed) {
		t.Errorf("the page names the texts %q, and a release has %q", named, packed)
	}
}
