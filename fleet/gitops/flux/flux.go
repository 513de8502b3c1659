// Package flux has the manifests of Flux's own components, of the release in go.mod. It
// needs no network.
//
// The manifests are generated ahead of time by the command gen. Flux's generator executes Go templates.
// Linking it would enlarge the barrage binary, because the linker could no longer drop unused methods (ADR 33).
package flux

import (
	"bytes"
	"cmp"
	"compress/gzip"
	_ "embed"
	"fmt"
	"io"
	"regexp"
	"strings"
)

//go:generate go run ./gen

// The embedded manifests have these words in place of the options.
const (
	RegistryPlaceholder = "registry.placeholder.invalid"
	PullPlaceholder     = "pull.placeholder.invalid"
)

// pullLines name the Secret in a Deployment.
const pullLines = "      imagePullSecrets:\n      - name: " + PullPlaceholder + "\n"

var (
	//go:embed usual.yaml.gz
	usual []byte
	//go:embed images.yaml.gz
	withImages []byte
)

// Options of the components.
type Options struct {
	Registry string // where the images come from; empty: Docker Hub
	Pull     string // Secret with which they are pulled; empty: none
	Images   bool   // include the two controllers that look for new images
}

// Components returns gotk-components.yaml.
func Components(o Options) ([]byte, error) {
	if !plain(o.Registry) {
		return nil, fmt.Errorf("flux.registry %q is not the name of a registry: use a host and a path, such as ghcr.io/fluxcd", o.Registry)
	}
	if !plain(o.Pull) {
		return nil, fmt.Errorf("flux.pull %q is not the name of a Secret: use small letters, digits, hyphens and dots", o.Pull)
	}

	packed := usual
	if o.Images {
		packed = withImages
	}
	text, err := unpack(packed)
	if err != nil {
		return nil, fmt.Errorf("unpack Flux's manifests: %w", err)
	}

	if o.Pull == "" {
		text = strings.ReplaceAll(text, pullLines, "")
	}
	options := strings.NewReplacer(RegistryPlaceholder, cmp.Or(o.Registry, "fluxcd"), PullPlaceholder, o.Pull)
	return []byte(options.Replace(text)), nil
}

// plain reports whether an option can be written into YAML without quotes.
func plain(option string) bool {
	return regexp.MustCompile(`^(\w([\w.:/-]*[\w./-])?)?$`).MatchString(option)
}

func unpack(packed []byte) (string, error) {
	z, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(z)
	return string(text), err
}
