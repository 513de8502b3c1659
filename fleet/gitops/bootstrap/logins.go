package bootstrap

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	corev1 "k8s.io/api/core/v1"

	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops"
)

// The values of Options.Replace.
const (
	replaceGit         = "git"
	replaceRegistry    = "registry"
	replaceCertificate = "certificate"
	replaceSigners     = "signers"
)

// Replaceable lists the kinds of Secrets that the user can ask to replace.
var Replaceable = []string{replaceGit, replaceRegistry, replaceCertificate, replaceSigners}

// logins has the credentials for Git and the registry. The clusters are their only store, so those
// that the user gives count only if the clusters have none, or if the user asks to replace them.
type logins struct {
	Options
	clusters clusters
	plan     *Plan

	push       entries // the controller's Git credentials; nil: it needs none
	storedPush entries // those that it has so far
	read       entries // Flux's, if the user gives separate ones
	registry   entries
}

func (l *logins) replaces(kind string) bool { return slices.Contains(l.Replace, kind) }

// login returns a user and token from the variables PREFIX_USER and PREFIX_TOKEN. If mayAsk is true, it asks for what is missing.
func (l *logins) login(ctx context.Context, prefix, server string, mayAsk bool) (user, token string) {
	user = os.Getenv(prefix + "_USER")
	token = strings.TrimSpace(os.Getenv(prefix + "_TOKEN"))
	if token == "" && mayAsk {
		if user == "" {
			user = l.Ask(ctx, "User for "+server, false)
		}
		token = l.Ask(ctx, "Token for "+server, true)
	}
	return user, token
}

// readGit sets the credentials for Git.
func (l *logins) readGit(ctx context.Context, f *spec.Fleet) (err error) {
	if f.Controller.GitSecret == "" {
		return nil
	}
	if l.storedPush, err = l.clusters.find(ctx, inFleet, f.Controller.GitSecret); err != nil {
		return err
	}

	readToken := strings.TrimSpace(os.Getenv("GIT_READ_TOKEN"))
	isNeeded := l.storedPush == nil || l.replaces(replaceGit) && readToken == ""
	given, err := l.givenGit(ctx, f.Git.URL, isNeeded)
	switch {
	case err != nil:
		return err
	case given == nil && isNeeded:
		return ops.Usagef("the controller needs credentials that may push to %s: set GIT_USER and GIT_TOKEN, or use --git-credentials", f.Git.URL)
	case given != nil && (l.storedPush == nil || l.replaces(replaceGit)):
		l.push = given
	default:
		l.push = l.storedPush
		if given != nil && !sameData(given, l.push) {
			l.plan.notef("the clusters keep their Git credentials, which differ from yours; to change them, add --replace git")
		}
	}

	if readToken == "" {
		return nil
	}
	l.read = withPassword(l.push, "", readToken)

	storedRead, err := l.clusters.find(ctx, inFlux, f.Git.Secret)
	if storedRead != nil && string(storedRead["password"]) != readToken && !l.replaces(replaceGit) {
		l.plan.notef("Flux keeps its Git credentials, which differ from GIT_READ_TOKEN; to change them, add --replace git")
	}
	return err
}

// givenGit returns the credentials that the user gives; nil if there are none.
func (l *logins) givenGit(ctx context.Context, url string, mayAsk bool) (entries, error) {
	if l.GitCredentials == "" {
		user, token := l.login(ctx, "GIT", url, mayAsk && !strings.HasPrefix(url, "ssh:"))
		if token == "" || strings.HasPrefix(url, "ssh:") {
			return nil, nil //nolint:nilnil // there are none
		}
		return withPassword(l.storedPush, user, token), nil
	}

	secret, err := gitrepo.ReadSecret(l.GitCredentials)
	if err != nil {
		return nil, ops.Usagef("--git-credentials: %w", err)
	}
	data := entries{}
	for entry, value := range secret {
		data[entry] = []byte(value)
	}
	return data, nil
}

// withPassword returns Git credentials with a token. Of the earlier ones, it keeps the user and the TLS settings.
func withPassword(earlier entries, user, token string) entries {
	data := entries{"username": []byte(cmp.Or(user, string(earlier["username"]), "git")), "password": []byte(token)}
	for _, entry := range []string{"ca.crt", "caFile", "tls.crt", "tls.key"} {
		if earlier[entry] != nil {
			data[entry] = earlier[entry]
		}
	}
	return data
}

// gitRemedy says what to do if the Git server does not accept the credentials.
func (l *logins) gitRemedy() string {
	if l.storedPush != nil && !l.replaces(replaceGit) {
		return "if the controller's token has expired, add --replace git"
	}
	return "check git.url, and that the token may push"
}

// forFlux returns Flux's Git credentials for a cluster. present are those that it has; nil if it has none.
func (l *logins) forFlux(ctx context.Context, f *spec.Fleet, cluster string, present entries) (_ entries, err error) {
	if present == nil {
		present, err = l.clusters.find(ctx, inFlux, f.Git.Secret)
		if err != nil || present != nil && !l.replaces(replaceGit) {
			return present, err
		}
	}

	switch {
	case l.read != nil:
		return l.read, nil
	case present == nil, l.areControllers(present):
		return l.push, nil
	}

	if missed, err := l.missedReplacement(ctx, f, cluster, present); missed || err != nil {
		return l.push, err
	}

	// They may be read-only on purpose, so they do not give way to those that may push.
	l.plan.notef("Flux keeps its own Git credentials; to replace them too, set GIT_READ_TOKEN")
	return present, nil
}

// areControllers reports whether Git credentials are the controller's old or new ones.
func (l *logins) areControllers(data entries) bool {
	return data != nil && (sameData(data, l.storedPush) || sameData(data, l.push))
}

// missedReplacement reports whether a cluster was down when the credentials were replaced: the Git server
// rejects those of its Flux, while Flux has the controller's in another cluster.
func (l *logins) missedReplacement(ctx context.Context, f *spec.Fleet, cluster string, present entries) (bool, error) {
	for _, c := range l.clusters {
		other, err := c.data(ctx, inFlux(c), f.Git.Secret)
		if err != nil {
			return false, err
		}
		if l.areControllers(other) {
			return tryFetch(ctx, l.Options, f, "flux-"+cluster, present) != nil, nil
		}
	}
	return false, nil
}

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

// sameData reports whether two Secrets have the same entries, apart from the ends of lines.
func sameData(a, b entries) bool {
	return maps.EqualFunc(a, b, func(x, y []byte) bool { return bytes.Equal(bytes.TrimSpace(x), bytes.TrimSpace(y)) })
}
