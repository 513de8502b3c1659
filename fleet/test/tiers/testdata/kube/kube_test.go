package kube

import (
	"testing"

	_ "github.com/barrage-im/barrage/fleet/test/tiers/testdata/kube/client"
)

func TestThroughAnotherPackage(*testing.T) {}
