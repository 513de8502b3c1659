package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/barrage-im/barrage/fleet/gitops/check"
	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops"
)

func readToken() string { return strings.TrimSpace(os.Getenv("GIT_READ_TOKEN")) }

// readFluxGit sets Flux's Git credentials, and tries those that the user gives. earlierSecret is
// git.secret on the clusters' branch.
func (l *logins) readFluxGit(ctx context.Context, f *spec.Fleet, earlierSecret string) (err error) {
	if f.Git.Secret == "" {
		return nil
	}
	if l.storedFluxGit, err = l.findFluxGit(ctx, f, earlierSecret); err != nil {
		return err
	}

	origin := "GIT_READ_TOKEN"
	token := readToken()
	isNeeded := l.storedFluxGit == nil || l.replaces(replaceGit)
	if token == "" && l.GitReadCredentials == "" && isNeeded && !l.Unattended && !strings.HasPrefix(f.Git.URL, "ssh:") {
		origin = "the read-only token"
		token = l.Ask(ctx, "Read-only token for the clusters (Enter: none)", true)
	}

	switch {
	case l.GitReadCredentials != "":
		origin = "--git-read-credentials"
		if l.fluxGit, err = readGitSecret(l.GitReadCredentials); err != nil {
			return ops.Usagef("%s: %w", origin, err)
		}
	case token != "":
		l.fluxGit = withPassword(l.controllerGit, os.Getenv("GIT_READ_USER"), token)
	default:
		return nil
	}

	if !isNeeded && !check.SameSecret(l.storedFluxGit, l.fluxGit) {
		l.plan.notef("Flux keeps its Git credentials, which differ from %s; to change them, add --replace git", origin)
	}
	if isNeeded && check.SameSecret(l.storedFluxGit, l.controllerGit) && l.storedFluxGit != nil && !l.areControllers(l.fluxGit) {
		l.plan.notef("WARNING: the controller keeps the credentials that the clusters have had; before you revoke them, set GIT_TOKEN to a new token, and use --replace git")
	}
	if err := tryFetch(ctx, l.Options, f, "read", l.fluxGit); err != nil {
		return fmt.Errorf("%w; check %s", err, origin)
	}
	return nil
}

// findFluxGit returns credentials that Flux has in some cluster, even under an earlier name; nil if it
// has none. It prefers those that are least likely to push.
func (l *logins) findFluxGit(ctx context.Context, f *spec.Fleet, earlierSecret string) (found entries, err error) {
	for _, c := range moveToEnd(l.clusters, func(c *cluster) bool { return c.Name == f.ImageCluster() }) {
		for _, name := range []string{f.Git.Secret, earlierSecret, c.gitSecret} {
			data, err := clusters{c}.find(ctx, inFlux, name)
			if err != nil {
				return nil, err
			}
			if data == nil {
				continue
			}

			if !l.areControllers(data) {
				return data, nil
			}
			found = data
			break
		}
	}
	return found, nil
}

// forFlux returns Flux's Git credentials for a cluster. present are those that it has; nil if it has none.
func (l *logins) forFlux(ctx context.Context, f *spec.Fleet, cluster string, present entries) (entries, error) {
	reader, err := l.forReading(ctx, f, cluster, present)
	if err != nil || cluster != f.ImageCluster() || l.controllerGit == nil {
		return reader, err
	}

	// This cluster pushes new images. An account of its own is better than the controller's.
	if reader != nil && !l.areControllers(reader) && !l.cannotPush(ctx, f, reader) {
		return reader, nil
	}
	if present == nil || l.areControllers(present) || l.cannotPush(ctx, f, present) {
		return l.controllerGit, nil
	}

	if isShared, err := l.isShared(ctx, f, cluster, present); isShared || err != nil {
		return l.controllerGit, err
	}
	l.plan.notef("Flux in %s keeps its credentials, which may push; if they are to be revoked, delete its Secret %s, and repeat this command", cluster, f.Git.Secret)
	return present, nil
}

// isShared reports whether Flux in another cluster has the same credentials.
func (l *logins) isShared(ctx context.Context, f *spec.Fleet, cluster string, credentials entries) (bool, error) {
	for _, c := range l.clusters {
		other, err := c.data(ctx, inFlux(c), f.Git.Secret)
		if err != nil {
			return false, err
		}
		if c.Name != cluster && check.SameSecret(other, credentials) {
			return true, nil
		}
	}
	return false, nil
}

// forReading is forFlux for a cluster that only fetches.
func (l *logins) forReading(ctx context.Context, f *spec.Fleet, cluster string, present entries) (entries, error) {
	switch {
	case present != nil && !l.replaces(replaceGit):
		return present, nil
	case l.fluxGit != nil:
		return l.fluxGit, nil
	case present == nil:
		present = l.storedFluxGit
	}

	switch {
	case present == nil, l.areControllers(present):
		return l.controllerGit, nil
	case !l.replaces(replaceGit):
		return present, nil
	}

	if missed, err := l.missedReplacement(ctx, f, cluster, present); missed || err != nil {
		return l.controllerGit, err
	}

	// They may be read-only on purpose, so they do not give way to those that may push.
	l.plan.notef("Flux keeps its own Git credentials; to replace them too, set GIT_READ_TOKEN")
	return present, nil
}

// areControllers reports whether Git credentials are the controller's old or new ones.
func (l *logins) areControllers(data entries) bool {
	return data != nil && (check.SameSecret(data, l.storedControllerGit) || check.SameSecret(data, l.controllerGit))
}

// missedReplacement reports whether a cluster was down when the credentials were replaced: the Git server
// rejects those of its Flux, while Flux has the controller's in another cluster that only fetches.
func (l *logins) missedReplacement(ctx context.Context, f *spec.Fleet, cluster string, present entries) (bool, error) {
	for _, c := range l.clusters {
		other, err := c.data(ctx, inFlux(c), f.Git.Secret)
		if err != nil {
			return false, err
		}
		if c.Name != f.ImageCluster() && l.areControllers(other) {
			return tryFetch(ctx, l.Options, f, "flux-"+cluster, present) != nil, nil
		}
	}
	return false, nil
}

// blocksImages reports whether a cluster has to push images, but has credentials that can only read.
func (l *logins) blocksImages(ctx context.Context, f *spec.Fleet, cluster string, present entries) bool {
	return cluster == f.ImageCluster() && l.cannotPush(ctx, f, present) && tryFetch(ctx, l.Options, f, "images", present) == nil
}

// cannotPush reports whether the Git server refuses credentials a push. Without its answer, they may be able to.
func (l *logins) cannotPush(ctx context.Context, f *spec.Fleet, credentials entries) bool {
	mayPush, err := gitrepo.MayPush(ctx, cmp.Or(l.Repo, f.Git.URL), credentials)
	return !mayPush && (err == nil || errors.Is(err, gitrepo.ErrRejected))
}

// checkFluxRights names the clusters whose Flux will be able to push without need, or will not be able to fetch.
func (l *logins) checkFluxRights(ctx context.Context, f *spec.Fleet) (err error) {
	var pushers, rejected []string
	for _, c := range l.clusters {
		data := c.plannedGit
		if data == nil {
			if data, err = (clusters{c}).find(ctx, inFlux, f.Git.Secret); err != nil {
				return err
			}
		}
		if data == nil {
			continue
		}

		mayPush, err := gitrepo.MayPush(ctx, cmp.Or(l.Repo, f.Git.URL), data) // barrage fleet check reports what is not known
		switch {
		case errors.Is(err, gitrepo.ErrRejected) && c.cutOff != "": // otherwise they may be valid only from the cluster's network
			rejected = append(rejected, c.Name)
		case c.Name != f.ImageCluster() && (mayPush || l.areControllers(data)):
			pushers = append(pushers, c.Name)
		}
	}

	// Reapplying Flux cannot help then, and nothing that is pushed would arrive.
	if len(rejected) > 0 {
		return fmt.Errorf("the Git server rejects the credentials of Flux in %s; %s", joinNames(rejected), check.RejectedRemedy)
	}
	if len(pushers) > 0 {
		l.plan.notef("WARNING: Flux may push to the repository from %s, and %s; %s", joinNames(pushers), check.PushRisk, check.PushRemedy)
	}
	return nil
}
