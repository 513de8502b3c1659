package mesh_test

import (
	"errors"
	"testing"

	"google.golang.org/grpc/credentials/insecure"

	"github.com/barrage-im/barrage/protocol/peer/mesh"
)

// Without package xds a target must fail with a clear error, instead of a lookup of a
// host called xds.
func TestProgramWithoutXDSReturnsError(t *testing.T) {
	t.Setenv("GRPC_XDS_BOOTSTRAP_CONFIG", "{}")
	if err := mesh.Check("xds:///core"); !errors.Is(err, mesh.ErrNotBuilt) {
		t.Errorf("Check: %v", err)
	}
	if _, err := mesh.Credentials(insecure.NewCredentials()); !errors.Is(err, mesh.ErrNotBuilt) {
		t.Errorf("Credentials: %v", err)
	}
}
