//go:build !devonly

package docs_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

func TestFleetPageIsCurrent(t *testing.T) {
	var b strings.Builder
	process, custom, tokens := config.SchemaOf(&spec.Process{}), config.SchemaOf(&spec.Custom{}), config.SchemaOf(&spec.Tokens{})

	// Several lists have the same kind of item. Its fields are listed once, under the shortest key.
	itemsOf := map[string]*config.Schema{"tolerations": process.Properties["tolerations"].Items, "keys": tokens.Properties["keys"].Items}
	listedUnder := func(items *config.Schema) string {
		for key, listed := range itemsOf {
			if items != nil && slices.Equal(items.Keys, listed.Keys) {
				return key
			}
		}
		return ""
	}

	var rows func(prefix string, s *config.Schema)
	rows = func(prefix string, s *config.Schema) {
		keys := slices.Clone(s.Keys)
		for _, shared := range []*config.Schema{process, custom, tokens} { // these have tables of their own
			if s != shared && !slices.ContainsFunc(shared.Keys, func(key string) bool { return s.Properties[key] == nil }) {
				keys = slices.DeleteFunc(keys, func(key string) bool { return slices.Contains(shared.Keys, key) })
			}
		}
		for _, name := range keys {
			key, p, value := prefix+name, s.Properties[name], ""
			if p.Default != nil {
				value = fmt.Sprint(p.Default)
			}
			if other := listedUnder(p.Items); other != "" && other != key {
				fmt.Fprintf(&b, "| `%s` | %s | %s (fields as in `%s`) |\n", key, shownDefault(value), cell(p.Description), other)
				continue
			}
			if p.Description != "" {
				fmt.Fprintf(&b, "| `%s` | %s | %s |\n", key, shownDefault(value), cell(p.Description))
			} else if p.Keys == nil {
				t.Errorf("%s has no help", key)
			}
			if each, ok := p.Additional.(*config.Schema); ok {
				key, p = key+".NAME", each
			} else if p.Items != nil {
				key, p = key+"[]", p.Items
			}
			rows(key+".", p)
		}
	}
	table := func(title, where string, s *config.Schema) {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n\n| key | default | meaning |\n|---|---|---|\n", title, where)
		rows("", s)
	}
	table("The fleet", "`[]` stands for each item of a list.", config.SchemaOf(new(spec.Defaults())))
	table("Tokens", "Under `edge` for clients and back ends, and under `federation` for operators.", tokens)
	table("Every process", "Under `core`, `edge`, `federation` and `predictor`, and under the same names in a cluster's `processes`.", process)
	table("Services, patches and objects", "At the top of the fleet file, and in each cluster.", custom)
	generated(t, "reference/fleet.md", b.String())
}
