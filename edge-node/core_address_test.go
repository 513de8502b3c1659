// Only this file needs xDS, which takes minutes to compile. It starts no goroutines.
//go:build !devonly && !race

package edgenode

import (
	"strings"
	"testing"
	"time"

	_ "github.com/barrage-im/barrage/protocol/peer/mesh/xds" // targets of a control plane
)

func TestCoreAddresses(t *testing.T) {
	bootstrap := func(t *testing.T) { t.Setenv("GRPC_XDS_BOOTSTRAP_CONFIG", "{}") }
	for _, c := range []struct {
		core, want string
		prepare    func(*testing.T)
	}{
		{core: "core-0:7000"},
		{core: "core-0", want: "want host:port"},
		{core: "xds:///core", want: "set GRPC_XDS_BOOTSTRAP to a bootstrap file"},
		{core: "xds:///core", prepare: bootstrap},
		{core: "xds:///", prepare: bootstrap, want: "use xds:///NAME"},
		{core: "xds:///core", prepare: func(t *testing.T) { t.Setenv("GRPC_XDS_BOOTSTRAP", "/nowhere/bootstrap.json") }, want: "no such file"},
	} {
		t.Run(c.core+" "+c.want, func(t *testing.T) {
			t.Setenv("GRPC_XDS_BOOTSTRAP", "")
			t.Setenv("GRPC_XDS_BOOTSTRAP_CONFIG", "")
			if c.prepare != nil {
				c.prepare(t)
			}
			cfg := Default()
			cfg.Core = []string{c.core}
			err := cfg.Validate()
			if c.want == "" && err != nil {
				t.Errorf("got %v, want no error", err)
			}
			if c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("got %v, want an error with %q", err, c.want)
			}
		})
	}
	cfg := Default()
	cfg.CoreAge = time.Millisecond
	if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), "core_age") {
		t.Errorf("core_age of 1 ms: %v", err)
	}
}
