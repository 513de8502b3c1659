package bootstrap

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	corev1 "k8s.io/api/core/v1"

	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops"
)

// dockerConfig is the content of a Secret for a registry.
type dockerConfig struct {
	Auths map[string]authn.AuthConfig `json:"auths"`
}

// Resolve implements authn.Keychain. The keys look like registry.example.com or https://index.docker.io/v1/.
func (d dockerConfig) Resolve(target authn.Resource) (authn.Authenticator, error) {
	for key, config := range d.Auths {
		if hostOf(key) == target.RegistryStr() {
			return authn.FromConfig(config), nil
		}
	}
	return authn.Anonymous, nil
}

// hostOf returns the registry in an image's name, or in a key of a dockerConfig.
func hostOf(address string) string {
	host, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(address, "https://"), "http://"), "/")
	if host == "docker.io" {
		return name.DefaultRegistry
	}
	return host
}

// readRegistry sets the credentials for the registry, and looks up the image with them. For a fleet that runs, a
// missing image only stops a rollout, so it is returned as problem.
func (l *logins) readRegistry(ctx context.Context, f *spec.Fleet, isNew bool) (problem, err error) {
	keychain := authn.NewMultiKeychain() // without credentials, like the controller
	remedy := "set flux.pull: registry, or controller.skip_image_check if the clusters' machines have their own access"
	if f.Controller.SkipImageCheck {
		keychain = authn.DefaultKeychain
	}
	if f.Flux.Pull != "" {
		if keychain, remedy, err = l.registryConfig(ctx, f); err != nil {
			return nil, err
		}
	}

	ref, status, err := controller.QueryRegistryWith(ctx, f.Version, l.PlainHTTP, keychain)
	denied := status == http.StatusUnauthorized || status == http.StatusForbidden
	switch {
	case err == nil:
		return nil, nil
	case status == http.StatusNotFound:
		problem = fmt.Errorf("the registry does not have %s; push the image, or correct version.digest", ref)
	case denied && (f.Flux.Pull != "" || !f.Controller.SkipImageCheck):
		return nil, fmt.Errorf("the registry denies access to %s; %s", f.Version.Image, remedy)
	default:
		l.plan.notef("the image was not checked: %s", strings.Join(strings.Fields(err.Error()), " "))
		return nil, nil
	}

	if isNew {
		return nil, problem
	}
	l.plan.notef("%v", problem)
	return problem, nil
}

// registryConfig sets the data of the Secret flux.pull. remedy says what to do if the registry rejects them.
func (l *logins) registryConfig(ctx context.Context, f *spec.Fleet) (config dockerConfig, remedy string, err error) {
	if l.registry, err = l.clusters.find(ctx, inFleet, f.Flux.Pull); err != nil {
		return config, "", err
	}
	config.Auths = map[string]authn.AuthConfig{}
	if stored := l.registry[corev1.DockerConfigJsonKey]; stored != nil && json.Unmarshal(stored, &config) != nil && !l.replaces(replaceRegistry) {
		return config, "", errors.New("the Secret " + f.Flux.Pull + " has no valid credentials for a registry; add --replace registry")
	}

	host := hostOf(f.Version.Image)
	isNeeded := l.registry == nil || l.replaces(replaceRegistry)
	user, token := l.login(ctx, "REGISTRY", host, isNeeded)
	if !isNeeded {
		if token != "" && !slices.ContainsFunc(slices.Collect(maps.Values(config.Auths)), func(c authn.AuthConfig) bool { return c.Password == token }) {
			l.plan.notef("the clusters keep their credentials for the registry, which differ from yours; to change them, add --replace registry")
		}
		return config, "if the token in the Secret " + f.Flux.Pull + " has expired, add --replace registry", nil
	}
	if user == "" || token == "" {
		return config, "", ops.Usagef("flux.pull needs credentials for %s: set REGISTRY_USER and REGISTRY_TOKEN", host)
	}

	// The credentials for other registries stay, such as one with Flux's images.
	auths := map[string]authn.AuthConfig{}
	for key, auth := range config.Auths {
		if hostOf(key) != host {
			auths[key] = auth
		}
	}
	if host == name.DefaultRegistry {
		host = authn.DefaultAuthKey
	}
	auths[host] = authn.AuthConfig{Username: user, Password: token}
	config.Auths = auths

	text, err := json.Marshal(config)
	l.registry = entries{corev1.DockerConfigJsonKey: text}
	return config, "check REGISTRY_USER and REGISTRY_TOKEN", err
}
