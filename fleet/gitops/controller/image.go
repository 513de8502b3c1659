package controller

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	registry "github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// imageTimeout limits the request that checks whether an image exists.
const imageTimeout = 20 * time.Second

// QueryRegistry looks up the image. status is the HTTP status of a refusal, if there was one.
// It uses the credentials of docker login. Registries at private addresses may use plain
// HTTP; others may only if plain is true.
func QueryRegistry(ctx context.Context, v spec.Version, plain bool) (ref name.Digest, status int, err error) {
	return QueryRegistryWith(ctx, v, plain, authn.DefaultKeychain)
}

// QueryRegistryWith is QueryRegistry with other credentials.
func QueryRegistryWith(ctx context.Context, v spec.Version, plain bool, keychain authn.Keychain) (ref name.Digest, status int, err error) {
	var options []name.Option
	if plain {
		options = append(options, name.Insecure)
	}
	ref, err = name.NewDigest(v.Image+"@"+v.Digest, options...)
	if err != nil {
		return ref, 0, err
	}

	ctx, cancel := context.WithTimeout(ctx, imageTimeout)
	defer cancel()
	_, err = registry.Head(ref, registry.WithContext(ctx), registry.WithAuthFromKeychain(keychain))

	var response *transport.Error
	if errors.As(err, &response) {
		status = response.StatusCode
	}
	return ref, status, err
}

// checkPullable returns an error unless the registry has the image.
func checkPullable(ctx context.Context, v spec.Version, plain bool) error {
	ref, status, err := QueryRegistry(ctx, v, plain)
	switch {
	case err == nil:
		return nil
	case status == 0:
		return fmt.Errorf("check that the image exists: %w; if only the clusters can reach the registry, use --unchecked (the controller: skip_image_check)", err)
	case status == http.StatusNotFound:
		return fmt.Errorf("the registry does not have %s (%s), so nothing was rolled out; push the image first", ref, v.Tag)
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return fmt.Errorf("the registry denies access to %s: run docker login %s, or use --unchecked (the controller: flux.pull, barrage fleet bootstrap --replace registry, or skip_image_check)", ref, ref.RegistryStr())
	}
	return fmt.Errorf("check that the image exists: %w", err)
}
