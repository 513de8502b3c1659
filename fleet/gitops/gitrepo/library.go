package gitrepo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/config"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/plumbing/transport"
	"github.com/go-git/go-git/v5/storage"
)

// library is the Backend that needs no program.
type library struct {
	Options
	store  storage.Storer
	remote *git.Remote
	app    appToken
}

func (l *library) Fetch(ctx context.Context, branch string) (plumbing.Hash, error) {
	c, err := l.credentials(ctx)
	if err != nil {
		return plumbing.ZeroHash, err
	}

	err = l.remote.FetchContext(ctx, &git.FetchOptions{
		RefSpecs: []config.RefSpec{config.RefSpec(fetchSpec(branch))}, Tags: git.NoTags,
		Auth: c.auth, CABundle: c.ca, ClientCert: c.certificate, ClientKey: c.key, ProxyOptions: c.proxy,
	})
	switch {
	case errors.Is(err, git.NoMatchingRefSpecError{}), errors.Is(err, transport.ErrEmptyRemoteRepository):
		return plumbing.ZeroHash, ErrNoBranch
	case err != nil && !errors.Is(err, git.NoErrAlreadyUpToDate):
		return plumbing.ZeroHash, err
	}
	return fetched(l.store, branch)
}

func (l *library) DefaultBranch(ctx context.Context) (string, error) {
	c, err := l.credentials(ctx)
	if err != nil {
		return "", err
	}

	refs, err := l.remote.ListContext(ctx, &git.ListOptions{Auth: c.auth, CABundle: c.ca, ClientCert: c.certificate, ClientKey: c.key, ProxyOptions: c.proxy})
	if err != nil && !errors.Is(err, transport.ErrEmptyRemoteRepository) {
		return "", err
	}

	for _, ref := range refs {
		if ref.Name() == plumbing.HEAD && ref.Target().IsBranch() {
			return strings.TrimPrefix(ref.Target().String(), "refs/heads/"), nil
		}
	}
	return "", nil
}

func (l *library) Commit(_ context.Context, c NewCommit) (plumbing.Hash, error) {
	author := cmp.Or(c.Author, defaultAuthor)
	who := object.Signature{Name: author.Name, Email: author.Email, When: time.Now()}
	commit := &object.Commit{Author: who, Committer: who, Message: c.Message, TreeHash: c.Tree, ParentHashes: c.Parents}
	if l.Sign != "" {
		if err := sign(commit, l.Sign); err != nil {
			return plumbing.ZeroHash, fmt.Errorf("sign with %s, which must be a private SSH key without a passphrase: %w", l.Sign, err)
		}
	}
	return save(l.store, commit)
}

func (l *library) Push(ctx context.Context, commit plumbing.Hash, branch string) error {
	c, err := l.credentials(ctx)
	if err != nil {
		return err
	}

	var messages strings.Builder // of the server's hooks
	err = l.remote.PushContext(ctx, &git.PushOptions{
		RefSpecs: []config.RefSpec{config.RefSpec(pushSpec(commit, branch))}, Progress: &messages,
		Auth: c.auth, CABundle: c.ca, ClientCert: c.certificate, ClientKey: c.key, ProxyOptions: c.proxy,
	})
	if err == nil || errors.Is(err, git.NoErrAlreadyUpToDate) {
		return nil
	}

	if messages.Len() > 0 {
		err = fmt.Errorf("%w: %s", err, strings.TrimSpace(messages.String()))
	}
	return err
}
