package check

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/observe"
)

// What follows if a cluster's Flux may push, and what to do about it.
const (
	PushRisk   = "whoever gets these credentials can change what every cluster runs"
	PushRemedy = "set GIT_READ_TOKEN to a token that can only read, and GIT_TOKEN to a new one for the controller; run barrage fleet bootstrap with --replace git; " +
		"then revoke the old token (docs/guide/controller.md#give-the-clusters-a-read-only-token)"
)

// RejectedRemedy says what to do if the Git server does not accept Flux's credentials.
const RejectedRemedy = "set GIT_READ_TOKEN to a valid token, and GIT_TOKEN too if the controller has the same; then run barrage fleet bootstrap with --replace git"

// SameSecret reports whether two Secrets have the same entries, apart from the ends of lines.
func SameSecret(a, b map[string][]byte) bool {
	return maps.EqualFunc(a, b, func(x, y []byte) bool { return bytes.Equal(bytes.TrimSpace(x), bytes.TrimSpace(y)) })
}

// gitAccess checks that Flux may push only where flux.images needs that. home is the controller's cluster, or nil.
func (c *cluster) gitAccess(ctx context.Context, home *cluster) {
	if !c.started {
		return
	}
	c.check = "git-access"

	// The address comes from the cluster: a fleet file that is not merged must not say where credentials are sent.
	source, credentials, err := c.fluxLogin(ctx)
	if err == nil && len(credentials) == 0 {
		return // it needs none, or the check of the Secrets has reported them
	}

	var mayPush bool
	if err == nil {
		mayPush, err = c.options.MayPush(ctx, observe.Text(source, "spec", "url"), credentials)
	}

	// While Flux fetches, its credentials may be valid only from the cluster's network.
	isRejected := errors.Is(err, gitrepo.ErrRejected)
	if isRejected {
		isFetching, _ := condition(source, "Ready")
		isRejected = !isFetching
	}
	if err != nil && !isRejected && len(credentials) > 0 && home.controllerHas(ctx, credentials) {
		mayPush = true // even if this machine cannot ask the server
		err = nil
	}

	needsPush := c.Name == c.fleet.ImageCluster()
	switch {
	case isRejected:
		c.add(Problem, "the Git server rejects Flux's credentials, so this cluster gets no changes", RejectedRemedy)
	case err != nil:
		c.add(Unknown, "whether Flux may push is not known: "+err.Error(), "look up the rights of its credentials on your Git server, or use --repo if this machine needs another URL")
	case needsPush && mayPush:
		c.add(OK, "Flux may push, which flux.images needs in this cluster", "")
	case needsPush:
		c.add(Warning, "Flux may not push, so flux.images cannot propose new images", "run barrage fleet bootstrap")
	case mayPush:
		c.add(Warning, "Flux may push to the repository: "+PushRisk, PushRemedy)
	default:
		c.add(OK, "Flux may not push", "")
	}
}

// fluxLogin returns the repository that Flux fetches, and its credentials, if it has any.
func (c *cluster) fluxLogin(ctx context.Context) (source *object, credentials map[string][]byte, err error) {
	source, err = c.get(ctx, "/apis/source.toolkit.fluxcd.io/v1/namespaces/"+c.Flux.Namespace+"/gitrepositories/"+c.Flux.Source())
	if err != nil {
		return nil, nil, unlessMissing(err)
	}

	credentials, err = c.secretData(ctx, c.Flux.Namespace, observe.Text(source, "spec", "secretRef", "name"))
	return source, credentials, err
}

// controllerHas reports whether Git credentials are known to be those of the controller in this cluster.
func (c *cluster) controllerHas(ctx context.Context, credentials map[string][]byte) bool {
	if c == nil || c.api == nil {
		return false
	}
	own, err := c.secretData(ctx, c.fleet.Namespace, c.fleet.Controller.GitSecret)
	return err == nil && SameSecret(own, credentials)
}

// secretData returns the entries of a Secret. There are none if it does not exist, or has no name.
func (c *cluster) secretData(ctx context.Context, namespace, name string) (map[string][]byte, error) {
	data := map[string][]byte{}
	if name == "" {
		return data, nil
	}
	secret, err := c.get(ctx, "/api/v1/namespaces/"+namespace+"/secrets/"+name)
	if err != nil {
		return data, unlessMissing(err)
	}

	encoded, _ := secret.Object["data"].(map[string]any)
	for entry := range encoded {
		if data[entry], err = base64.StdEncoding.DecodeString(observe.Text(secret, "data", entry)); err != nil {
			return nil, fmt.Errorf("read the Secret %s: %w", name, err)
		}
	}
	return data, nil
}
