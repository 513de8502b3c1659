package edgenode

import (
	"errors"

	"github.com/barrage-im/barrage/protocol/cluster/guard"
)

// AccessSettings describes who an edge with this configuration would admit, and what it would check. It reads the key
// files, except those in shared. Those are the same on all edges, and need not exist yet.
func (c Config) AccessSettings(shared ...string) (guard.Set, error) {
	tokenKeys, tokenErr := c.Auth.Fingerprints(shared)
	filterKeys, filterErr := c.Filter.Fingerprints(shared)
	return c.accessSettings(tokenKeys, filterKeys), errors.Join(tokenErr, filterErr)
}

// accessSettings describes the running edge, with the keys that it has loaded.
func (e *Edge) accessSettings() guard.Set {
	fromFiles, fetched := e.verifier.Fingerprints()
	set := e.cfg.accessSettings(fromFiles, e.rules.Fingerprints())
	if len(fetched) > 0 {
		set.Put(guard.FetchedKeys, fetched...)
	}
	return set
}

func (c Config) accessSettings(tokenKeys, filterKeys []string) guard.Set {
	set := c.Auth.AccessSettings()
	set.Put(guard.DiffersIn, c.DiffersIn...)
	set.Put(guard.TokenKeys, tokenKeys...)
	set.PutPresent(guard.Anonymous, c.Anonymous)
	set.Put(guard.Origins, c.Listen.Origins...)
	set.PutPresent(guard.RequireOrigin, c.Listen.RequireOrigin)

	set.Put(guard.FilterKeys, filterKeys...)
	set.PutPresent(guard.Hook, c.Filter.Hook.Address != "")

	set.PutPresent(guard.Admission, c.Admission.Address != "")
	if c.Admission.Address != "" {
		set.Put(guard.AdmissionConnect, c.Admission.Connect)
	}
	return set
}
