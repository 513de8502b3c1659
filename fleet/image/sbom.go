package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"runtime/debug"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

const (
	typeSPDX  = "application/spdx+json"
	typeEmpty = "application/vnd.oci.empty.v1+json"
	roots     = "golang.org/x/crypto/x509roots/fallback" // module that the certificates come from
)

// The part of SPDX 2.3 that describes an image.
type (
	document struct {
		Version       string         `json:"spdxVersion"`
		License       string         `json:"dataLicense"`
		ID            string         `json:"SPDXID"`
		Name          string         `json:"name"`
		Namespace     string         `json:"documentNamespace"`
		Creation      creation       `json:"creationInfo"`
		Packages      []component    `json:"packages"`
		Relationships []relationship `json:"relationships"`
	}
	creation struct {
		Created  string   `json:"created"`
		Creators []string `json:"creators"`
	}
	component struct {
		ID         string      `json:"SPDXID"`
		Name       string      `json:"name"`
		Version    string      `json:"versionInfo,omitempty"`
		Location   string      `json:"downloadLocation"`
		Analyzed   bool        `json:"filesAnalyzed"`
		License    string      `json:"licenseDeclared,omitempty"`
		File       string      `json:"packageFileName,omitempty"`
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

// describe lists the contents of an image: the modules that Go has linked, Go's
// standard library, and the certificates.
func describe(p program, content []byte) ([]byte, error) {
	sum := sha256.Sum256(content)
	digest := hex.EncodeToString(sum[:])
	d := document{
		Version: "SPDX-2.3", License: "CC0-1.0", ID: "SPDXRef-DOCUMENT",
		Name:      "barrage " + p.version + " " + p.platform.String(),
		Namespace: "https://github.com/barrage-im/barrage/spdx/" + digest,
		Creation:  creation{p.made().Format(time.RFC3339), []string{"Tool: barrage-image"}},
	}
	self := module("SPDXRef-barrage", p.info.Main.Path, p.version)
	self.License, self.File, self.Checksums = "Apache-2.0", "/barrage", []checksum{{"SHA256", digest}}
	d.add("SPDXRef-DOCUMENT", "DESCRIBES", self)
	d.add(self.ID, "DEPENDS_ON", module("SPDXRef-stdlib", "stdlib", strings.TrimPrefix(p.info.GoVersion, "go")))
	for i, m := range p.info.Deps {
		if m.Replace != nil {
			m = m.Replace
		}
		c := module(fmt.Sprintf("SPDXRef-module-%d", i+1), m.Path, m.Version)
		if m.Sum != "" {
			c.Source = "go.sum " + m.Sum
		}
		d.add(self.ID, "DEPENDS_ON", c)
	}
	if own, ok := debug.ReadBuildInfo(); ok {
		for _, m := range own.Deps {
			if m.Path == roots {
				c := module("SPDXRef-certificates", m.Path, m.Version)
				c.File, c.Source = "/etc/ssl/certs/ca-certificates.crt", "go.sum "+m.Sum
				d.add("SPDXRef-DOCUMENT", "DESCRIBES", c)
			}
		}
	}
	return json.MarshalIndent(d, "", " ")
}

func (d *document) add(from, how string, c component) {
	d.Packages = append(d.Packages, c)
	d.Relationships = append(d.Relationships, relationship{from, how, c.ID})
}

func module(id, path, version string) component {
	purl := "pkg:golang/" + strings.ToLower(path) // purls of Go modules are lower case
	if version != "" {
		purl += "@" + url.QueryEscape(version)
	}
	return component{ID: id, Name: path, Version: version, Location: "NOASSERTION", References: []reference{{"PACKAGE-MANAGER", "purl", purl}}}
}

// attach adds a document to the layout, in a manifest that names its subject.
// Registries and scanners find it that way (OCI image specification 1.1, referrers).
func attach(path layout.Path, subject partial.Describable, content []byte) error {
	of, err := partial.Descriptor(subject)
	if err != nil {
		return err
	}
	empty, err := blob(path, typeEmpty, []byte("{}"))
	if err != nil {
		return err
	}
	list, err := blob(path, typeSPDX, content)
	if err != nil {
		return err
	}
	manifest, err := json.Marshal(v1.Manifest{
		SchemaVersion: 2, MediaType: types.OCIManifestSchema1, ArtifactType: typeSPDX,
		Config: empty, Layers: []v1.Descriptor{list},
		Subject: &v1.Descriptor{MediaType: of.MediaType, Digest: of.Digest, Size: of.Size},
	})
	if err != nil {
		return err
	}
	entry, err := blob(path, types.OCIManifestSchema1, manifest)
	if err != nil {
		return err
	}
	entry.ArtifactType = typeSPDX
	return path.AppendDescriptor(entry)
}

func blob(path layout.Path, kind types.MediaType, content []byte) (v1.Descriptor, error) {
	digest, size, err := v1.SHA256(bytes.NewReader(content))
	if err != nil {
		return v1.Descriptor{}, err
	}
	return v1.Descriptor{MediaType: kind, Digest: digest, Size: size}, path.WriteBlob(digest, io.NopCloser(bytes.NewReader(content)))
}
