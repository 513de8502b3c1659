package docs_test

import (
	"os"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestEveryKeyOfAPolicyIsDescribed(t *testing.T) {
	page, err := os.ReadFile("reference/policies.md")
	if err != nil {
		t.Fatal(err)
	}
	var keys string
	for _, row := range table(t, string(page), "key | default |") {
		keys += row[0]
	}
	fields := (&rpc.Policy{}).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		if name := string(fields.Get(i).Name()); !strings.Contains(keys, "`"+name+"`") {
			t.Errorf("policies.md has no row for %s", name)
		}
	}
}
