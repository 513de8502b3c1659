package gitrepo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/go-git/go-git/v5/plumbing/transport"
	"github.com/go-git/go-git/v5/plumbing/transport/client"
)

const probeTimeout = 30 * time.Second

// ErrRejected means that credentials may not even fetch, as when a token has expired.
var ErrRejected = errors.New("the Git server rejects the credentials")

// MayPush reports whether the server lets the entries of a Git Secret begin a push. It only asks for the
// list of branches with which a push starts, so it changes nothing, and cannot see rules for single branches.
func MayPush(ctx context.Context, url string, secret map[string][]byte) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	endpoint, err := transport.NewEndpoint(url)
	if err != nil {
		return false, err
	}
	if endpoint.Protocol == "file" {
		return false, fmt.Errorf("%s is a folder, which asks for no credentials", url)
	}

	c, err := credentialsFrom(ctx, url, secret)
	if err != nil {
		return false, err
	}
	endpoint.CaBundle = c.ca
	endpoint.ClientCert = c.certificate
	endpoint.ClientKey = c.key
	endpoint.Proxy = c.proxy

	server, err := client.NewClient(endpoint)
	if err != nil {
		return false, err
	}
	session, err := server.NewReceivePackSession(endpoint, c.auth)
	if err != nil {
		return false, err
	}
	defer session.Close()

	_, err = session.AdvertisedReferencesContext(ctx)
	switch {
	case err == nil, errors.Is(err, transport.ErrEmptyRemoteRepository):
		return true, nil
	case isRefusal(err):
		return false, checkFetch(ctx, server, endpoint, c.auth) // servers differ in the status with which they refuse a reader's push
	case endpoint.Protocol == "ssh" && ctx.Err() == nil:
		return false, nil // the login has succeeded, and each server words its refusal differently
	}
	return false, err
}

// checkFetch returns ErrRejected if the server refuses to begin a fetch.
func checkFetch(ctx context.Context, server transport.Transport, endpoint *transport.Endpoint, auth transport.AuthMethod) error {
	session, err := server.NewUploadPackSession(endpoint, auth)
	if err != nil {
		return err
	}
	defer session.Close()

	if _, err := session.AdvertisedReferencesContext(ctx); isRefusal(err) {
		return ErrRejected
	}
	return nil
}

func isRefusal(err error) bool {
	return errors.Is(err, transport.ErrAuthorizationFailed) || errors.Is(err, transport.ErrAuthenticationRequired)
}

// credentialsFrom reads the entries of a Secret. They pass through files, because go-git reads known_hosts only from one.
func credentialsFrom(ctx context.Context, url string, secret map[string][]byte) (credentials, error) {
	dir, err := os.MkdirTemp("", "barrage-git-")
	if err != nil {
		return credentials{}, err
	}
	defer os.RemoveAll(dir)

	for _, name := range secretEntries {
		if secret[name] == nil {
			continue
		}
		if err := os.WriteFile(filepath.Join(dir, name), secret[name], 0o600); err != nil {
			return credentials{}, err
		}
	}

	l := &library{Options: Options{URL: url, Credentials: dir}}
	return l.credentials(ctx)
}
