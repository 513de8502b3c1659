package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"os"

	"github.com/fluxcd/flux2/v2/pkg/manifestgen/install"
	"github.com/fluxcd/pkg/tar"

	"github.com/barrage-im/barrage/fleet/gitops/flux"
)

// version of Flux.
const version = "v2.9.5"

// namespace of Flux.
const namespace = "flux-system"

// writeComponents writes the files that package flux embeds.
func writeComponents(bundle string) error {
	for path, images := range map[string]bool{"usual.yaml.gz": false, "images.yaml.gz": true} {
		text, err := generate(bundle, flux.Options{Registry: flux.RegistryPlaceholder, Pull: flux.PullPlaceholder, Images: images})
		if err != nil {
			return err
		}

		var b bytes.Buffer
		z := gzip.NewWriter(&b)
		_, err = z.Write(text)
		if err := errors.Join(err, z.Close()); err != nil {
			return err
		}
		if err := os.WriteFile(path, b.Bytes(), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// generate runs Flux's generator on the manifests in the file bundle.
func generate(bundle string, o flux.Options) ([]byte, error) {
	packed, err := os.ReadFile(bundle)
	if err != nil {
		return nil, err
	}

	dir, err := os.MkdirTemp("", "flux-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if err := tar.Untar(bytes.NewReader(packed), dir, tar.WithMaxUntarSize(-1)); err != nil {
		return nil, fmt.Errorf("unpack Flux's manifests: %w", err)
	}

	options := install.MakeDefaultOptions()
	options.Version = version
	options.Namespace = namespace
	options.Registry = o.Registry
	options.ImagePullSecret = o.Pull
	options.Components = []string{"source-controller", "kustomize-controller", "notification-controller"}
	options.ComponentsExtra = nil
	if o.Images {
		options.Components = append(options.Components, "image-reflector-controller", "image-automation-controller")
	}

	manifest, err := install.Generate(options, dir)
	if err != nil {
		return nil, fmt.Errorf("generate Flux's components: %w", err)
	}

	// Without the cluster's domain, the names of Flux's Services resolve in every cluster.
	return bytes.ReplaceAll([]byte(manifest.Content), []byte(".svc.cluster.local."), []byte(".svc")), nil
}
