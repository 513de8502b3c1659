//go:build !devonly

package namesake

import "testing"

func TestOnlyInFullBuild(*testing.T) {}
