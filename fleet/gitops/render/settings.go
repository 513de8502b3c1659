package render

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

// Settings are what a part's processes get in one cluster, for the process's own validation.
type Settings struct {
	Cluster *spec.Cluster
	Part    string
	File    []byte
	// Conflicts are the user's settings that would not match the other rendered objects. Like a process's own
	// errors, each begins with its key or variable.
	Conflicts []error
}

// AllSettings returns the settings of every process of a fleet.
func AllSettings(f *spec.Fleet) (all []Settings) {
	for _, c := range clusters(f) {
		processes := []*process{c.coreProcess(), c.edgeProcess()}
		if f.Federation.Replicas > 0 {
			processes = append(processes, c.federationProcess())
		}
		if f.Predictor.Mode != spec.Off {
			processes = append(processes, c.predictorProcess())
		}
		for _, p := range processes {
			all = append(all, Settings{c.spec, p.part, text(p.conf), p.conflicts()})
		}
	}
	return all
}

// fixed lists the keys that the user must not set, by part, each with the remedy that the error suggests.
// A pod's name, volumes or probes decide them, or they must be equal in all clusters.
// The keys under "" apply to all parts.
var fixed = map[string]map[string]string{
	"":     {"region": "set regions[].name", "ops.listen": "remove it", "tls": "see the key secrets.certificates", "name": "remove it", "config": "remove it"},
	"edge": {"unlisted": "to keep viewers out of a region, drain it"},
	"core": {
		"node": "remove it", "data": "remove it", "listen": "set the port in the cluster's core", "advertise": "set the cluster's core", "level_hold": "set level_after",
		"learner": "set the cluster's learners", "bootstrap": "set core.bootstrap", "bootstrap_node": "set core.bootstrap",
		"shards": "set core.shards", "survive": "set core.survive", "home": "set core.home",
	},
}

// Other objects are rendered from these keys: ports from listenerKeys, and network policies and
// grace periods from followedKeys. So the keys must be set under config, not in the environment.
var (
	listenerKeys = []string{"listen", "listen.http", "listen.https", "listen.tcp", "listen.tcps", "listen.quic", "listen.api", "keda.listen", "adapter.listen"}
	followedKeys = []string{"drain", "auth.jwks_url", "auth.issuers", "admission.address", "filter.hook.address", "demand.prometheus", "events_url", "webhooks.secret"}
)

func (p *process) conflicts() (errs []error) {
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	inEnv := func(key string) bool {
		_, ok := p.user.Env[config.Variable(key)]
		return ok || p.user.SecretEnv[config.Variable(key)] != ""
	}

	for _, remedies := range []map[string]string{fixed[""], fixed[p.part]} {
		for _, key := range slices.Sorted(maps.Keys(remedies)) {
			if lookUp(p.user.Config, key) != nil {
				bad("%s: the fleet sets this key; %s", key, remedies[key])
			} else if inEnv(key) {
				bad("%s: the fleet sets this key; %s", config.Variable(key), remedies[key])
			}
		}
	}

	for _, key := range slices.Concat(listenerKeys, followedKeys) {
		if inEnv(key) {
			bad("%s: other objects follow from this key; set %s under config", config.Variable(key), key)
		}
	}

	keyByPort := map[int]string{spec.OpsPort: "ops.listen"}
	for _, key := range listenerKeys {
		host, port := spec.HostPort(p.text(key))
		onAllAddresses := host == "" || host == "0.0.0.0" || host == "::"
		switch {
		case p.text(key) == "":
			// This listener is off.
		case port < 1024 || !onAllAddresses:
			bad("%s %q: a pod listens on all addresses, and on a port from 1024 on, such as :8070", key, p.text(key))
		case keyByPort[port] != "":
			bad("%s: %s has port %d too; use another one", key, keyByPort[port], port)
		default:
			keyByPort[port] = key
		}
	}

	// A path such as /etc/barrage/secrets/NAME/ENTRY needs the Secret NAME.
	eachText(p.user.Config, "", func(key, value string) {
		_, file, ok := strings.Cut(value, secretsDir)
		if name, _, _ := strings.Cut(file, "/"); ok && !slices.Contains(p.user.Secrets, name) {
			bad("%s: the Secret %s is not mounted; add it to %s.secrets", key, name, p.part)
		}
	})
	return errs
}

// eachText calls do for the strings of a configuration, in the order of their keys.
func eachText(v any, key string, do func(key, value string)) {
	switch v := v.(type) {
	case string:
		do(key, v)
	case list:
		for _, one := range v {
			eachText(one, key, do)
		}
	case object:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			eachText(v[name], strings.TrimPrefix(key+"."+name, "."), do)
		}
	}
}
