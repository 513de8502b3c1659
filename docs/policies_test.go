package docs_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestPolicyKeysAreDocumented(t *testing.T) {
	page, err := os.ReadFile("reference/policies.md")
	if err != nil {
		t.Fatal(err)
	}
	keys := strings.Join(regexp.MustCompile(`(?m)^\| [^|]+`).FindAllString(string(page), -1), "") // the first cells of all rows
	fields := (&rpc.Policy{}).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		if name := string(fields.Get(i).Name()); !strings.Contains(keys, "`"+name+"`") {
			t.Errorf("policies.md has no row for %s", name)
		}
	}
}
