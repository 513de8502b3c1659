package edgenode

import (
	"errors"

	"github.com/barrage-im/barrage/protocol/cluster/access"
)

// AccessSettings describes who an edge with this configuration would admit, and what it would check. It reads the key
// files, except those in shared. Those are the same on all edges, and need not exist yet.
func (c Config) AccessSettings(shared ...string) (access.Set, error) {
	tokenKeys, tokenErr := c.Auth.Fingerprints(shared)
	filterKeys, filterErr := c.Filter.Fingerprints(shared)
	return c.accessSettings(tokenKeys, filterKeys), errors.Join(tokenErr, filterErr)
}

// accessSettings describes the running edge, with the keys that it has loaded.
func (e *Edge) accessSettings() access.Set {
	fromFiles, fetched := e.verifier.Fingerprints()
	set := e.cfg.accessSettings(fromFiles, e.rules.Fingerprints())
	if len(fetched) > 0 {
		set.Put(access.FetchedKeys, fetched...)
	}
	return set
}

func (c Config) accessSettings(tokenKeys, filterKeys []string) access.Set {
	set := c.Auth.AccessSettings()
	set.Put(access.DiffersIn, c.DiffersIn...)
	set.Put(access.TokenKeys, tokenKeys...)
	set.PutPresent(access.Anonymous, c.Anonymous)
	set.Put(access.Origins, c.Listen.Origins...)
	set.PutPresent(access.RequireOrigin, c.Listen.RequireOrigin)

	set.Put(access.FilterKeys, filterKeys...)
	set.PutPresent(access.Hook, c.Filter.Hook.Address != "")

	set.PutPresent(access.Admission, c.Admission.Address != "")
	if c.Admission.Address != "" {
		set.Put(access.AdmissionConnect, c.Admission.Connect)
	}
	return set
}
