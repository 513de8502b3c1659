package core

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/barrage-im/barrage/core/datadir"
	"github.com/barrage-im/barrage/protocol/ops/preflight"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// CheckFiles loads what a start loads. It opens no listener, contacts nobody and writes nothing.
// It does not open the replicas, so the node may be running.
func (c Config) CheckFiles() (warnings []string, err error) {
	return preflight.Warnings(func(log *slog.Logger) error {
		_, _, err := c.load(nil, log)
		return err
	})
}

// load reads the certificate, unless one is given, and the node's membership, which is nil without data.
func (c Config) load(secure *pki.Credentials, log *slog.Logger) (_ *pki.Credentials, member *datadir.Member, err error) {
	if secure == nil {
		if secure, err = pki.LoadRole(c.TLS, pki.Core, log); err != nil {
			return nil, nil, err
		}
	}
	if id := secure.Identity(); id.Role != pki.Core || id.Name != c.Node {
		return nil, nil, fmt.Errorf("the certificate is for %s, but this is core node %s; set tls to this node's directory, or correct node", id, c.Node)
	}

	if err := preflight.WritableDir(c.Data); err != nil {
		return nil, nil, fmt.Errorf("data: %w", err)
	}

	if member, err = identify(c); err != nil && !errors.Is(err, errNoData) {
		return nil, nil, err
	}
	if member == nil && len(c.Join) == 0 && !c.bootstraps() {
		return nil, nil, errors.New("this node has no data: set nodes of the cluster with --join, or create a new cluster by starting it once by hand with --bootstrap")
	}
	return secure, member, preflight.Ports(c.Listen)
}
