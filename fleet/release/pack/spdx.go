package pack

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
)

// ownTerms begins the name of a licence that is not in SPDX's list.
const ownTerms = "LicenseRef-"

// The part of SPDX 2.3 that describes programs.
type (
	document struct {
		Version       string         `json:"spdxVersion"`
		License       string         `json:"dataLicense"`
		ID            string         `json:"SPDXID"`
		Name          string         `json:"name"`
		Namespace     string         `json:"documentNamespace"`
		Creation      creation       `json:"creationInfo"`
		Packages      []spdxPackage  `json:"packages"`
		Relationships []relationship `json:"relationships"`
		Licenses      []ownLicense   `json:"hasExtractedLicensingInfos,omitempty"`
	}
	ownLicense struct {
		ID   string `json:"licenseId"`
		Name string `json:"name"`
		Text string `json:"extractedText"`
	}
	creation struct {
		Created  string   `json:"created"`
		Creators []string `json:"creators"`
	}
	spdxPackage struct {
		ID         string      `json:"SPDXID"`
		Name       string      `json:"name"`
		Version    string      `json:"versionInfo,omitempty"`
		Location   string      `json:"downloadLocation"`
		Analyzed   bool        `json:"filesAnalyzed"`
		License    string      `json:"licenseDeclared"`
		Source     string      `json:"sourceInfo,omitempty"`
		Checksums  []checksum  `json:"checksums,omitempty"`
		References []reference `json:"externalRefs,omitempty"`
	}
	checksum struct {
		Algorithm string `json:"algorithm"`
		Value     string `json:"checksumValue"`
	}
	reference struct {
		Category string `json:"referenceCategory"`
		Type     string `json:"referenceType"`
		Locator  string `json:"referenceLocator"`
	}
	relationship struct {
		From string `json:"spdxElementId"`
		Type string `json:"relationshipType"`
		To   string `json:"relatedSpdxElement"`
	}
)

// SPDX lists the components of the programs and their images, each with its licence.
func SPDX(programs []Program) ([]byte, error) {
	first := programs[0]
	d := document{
		Version: "SPDX-2.3", License: "CC0-1.0", ID: "SPDXRef-DOCUMENT", Name: "barrage " + first.Version,
		Creation: creation{first.Time().Format(time.RFC3339), []string{"Tool: barrage-release"}},
	}

	combinedHash := sha256.New()
	for _, p := range programs {
		sum := sha256.Sum256(p.content)
		combinedHash.Write(sum[:])
		d.Name += " " + p.Platform.String()

		self := describe(p.self)
		self.ID = spdxID("barrage " + p.Platform.String())
		self.Source = "the program for " + p.Platform.String()
		self.Checksums = []checksum{{"SHA256", fmt.Sprintf("%x", sum)}}
		d.add(d.ID, "DESCRIBES", self)

		for _, c := range p.components {
			d.add(self.ID, "DEPENDS_ON", describe(c))
			textListed := slices.ContainsFunc(d.Licenses, func(l ownLicense) bool { return l.ID == c.license })
			if strings.HasPrefix(c.license, ownTerms) && !textListed {
				for _, text := range c.texts { // embedded data has one text
					d.Licenses = append(d.Licenses, ownLicense{c.license, c.name, string(text)})
				}
			}
		}
	}

	if hasImage(programs) {
		c := describe(certificates())
		c.Source = "only in images, as /" + certificatesPath + "; " + c.Source
		d.add(d.ID, "DESCRIBES", c)
	}

	// The namespace only has to be unique. SPDX offers this prefix to creators without a web site.
	d.Namespace = fmt.Sprintf("https://spdx.org/spdxdocs/barrage-%x", combinedHash.Sum(nil))
	return json.MarshalIndent(d, "", " ")
}

func (d *document) add(from, relation string, p spdxPackage) {
	if !slices.ContainsFunc(d.Packages, func(other spdxPackage) bool { return other.ID == p.ID }) {
		d.Packages = append(d.Packages, p)
	}
	d.Relationships = append(d.Relationships, relationship{from, relation, p.ID})
}

func describe(c component) spdxPackage {
	p := spdxPackage{ID: spdxID(c.name), Name: c.name, Version: c.version, Location: "NOASSERTION", License: cmp.Or(c.license, "NOASSERTION")}
	if c.sum != "" {
		p.Source = "go.sum " + c.sum
	}
	if c.module {
		purl := "pkg:golang/" + strings.ToLower(c.name) // purls of Go modules are lower case
		if c.version != "" {
			purl += "@" + url.QueryEscape(c.version)
		}
		p.References = []reference{{"PACKAGE-MANAGER", "purl", purl}}
	}
	return p
}

var notInID = regexp.MustCompile(`[^A-Za-z0-9.]`)

// spdxID makes an identifier from a name. The hash keeps a/b and a-b apart.
func spdxID(name string) string {
	return fmt.Sprintf("SPDXRef-%s-%.4x", notInID.ReplaceAllString(name, "-"), sha256.Sum256([]byte(name)))
}
