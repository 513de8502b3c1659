package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
)

// parseRepository also checks the tag, which may be empty. Registries on this machine
// and at private addresses may be used without TLS; others only if the image begins
// with http://.
func parseRepository(image, tag string) (name.Repository, error) {
	var options []name.Option
	image, plain := strings.CutPrefix(image, "http://")
	if plain {
		options = append(options, name.Insecure)
	}

	repository, err := name.NewRepository(strings.TrimPrefix(image, "https://"), options...)
	if err != nil {
		return name.Repository{}, fmt.Errorf("image %q: want HOST/NAME, such as registry.example.com/barrage: %w", image, err)
	}

	if tag != "" {
		if _, err := name.NewTag(repository.Name()+":"+tag, options...); err != nil {
			return name.Repository{}, fmt.Errorf("tag %q: want letters, digits, dots and dashes, such as 1.2.3: %w", tag, err)
		}
	}
	return repository, nil
}

func mayPush(repository name.Repository) error {
	return explain(repository, remote.CheckPushPermission(repository.Tag("latest"), authn.DefaultKeychain, remote.DefaultTransport))
}

// push copies the layout at dir to the registry. It writes the tag last, so that
// everything is complete once the tag exists.
func push(ctx context.Context, dir string, tag name.Tag) error {
	layoutIndex, err := layout.ImageIndexFromPath(dir)
	if err != nil {
		return err
	}
	layoutManifest, err := layoutIndex.IndexManifest()
	if err != nil {
		return err
	}

	// The first entry is the index of the images. The others are their lists of components.
	options := []remote.Option{remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain)}
	for _, d := range layoutManifest.Manifests[1:] {
		list, err := layoutIndex.Image(d.Digest)
		if err != nil {
			return err
		}
		if err := remote.Write(tag.Digest(d.Digest.String()), list, options...); err != nil {
			return explain(tag.Repository, err)
		}
	}

	index, err := layoutIndex.ImageIndex(layoutManifest.Manifests[0].Digest)
	if err != nil {
		return err
	}
	return explain(tag.Repository, remote.WriteIndex(tag, index, options...))
}

// explain adds advice to an error of the registry.
func explain(repository name.Repository, err error) error {
	var refused *transport.Error
	var unreachable *net.OpError
	host := repository.RegistryStr()
	switch {
	case err == nil:
		return nil
	case errors.As(err, &refused) && (refused.StatusCode == http.StatusUnauthorized || refused.StatusCode == http.StatusForbidden):
		return fmt.Errorf("push to %s: the registry denies access; log in as a user who may push (docker login %s): %w", repository, host, err)
	case errors.As(err, &unreachable):
		return fmt.Errorf("push to %s: no registry answers at %s; check the address, and that the registry is running: %w", repository, host, err)
	}
	return fmt.Errorf("push to %s: %w", repository, err)
}
