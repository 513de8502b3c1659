package released

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"testing"
)

// A valuesSchema is the part of the Helm chart's JSON Schema that says which values it accepts.
type valuesSchema struct {
	Ref                  string `json:"$ref"`
	Type                 any    // one name, or a list of them
	Enum                 []any
	Items                *valuesSchema
	Properties           map[string]*valuesSchema
	AdditionalProperties json.RawMessage // a boolean, or the schema of a map's values
	Definitions          map[string]*valuesSchema
}

// chartValues lists the values of the Helm chart. Helm rejects any that its schema does not have.
func chartValues(t *testing.T) []string {
	text, err := os.ReadFile("fleet/chart/values.schema.json")
	check(t, err)
	var root valuesSchema
	check(t, json.Unmarshal(text, &root))
	return root.values(t, "", root.Definitions)
}

// values returns a line for each type and each enum value of s and its members. at is the path of s.
func (s *valuesSchema) values(t *testing.T, at string, definitions map[string]*valuesSchema) (lines []string) {
	if s.Ref != "" {
		return definitions[path.Base(s.Ref)].values(t, at, definitions)
	}

	for name, member := range s.Properties {
		lines = append(lines, member.values(t, join(at, name), definitions)...)
	}
	if s.Items != nil {
		lines = append(lines, s.Items.values(t, at+"[]", definitions)...)
	}
	if bytes.HasPrefix(s.AdditionalProperties, []byte("{")) {
		var element valuesSchema
		check(t, json.Unmarshal(s.AdditionalProperties, &element))
		lines = append(lines, element.values(t, join(at, "*"), definitions)...)
	}
	for _, value := range s.Enum {
		lines = append(lines, fmt.Sprintf("%s takes %#v", at, value))
	}
	if len(lines) > 0 {
		return lines
	}

	// A value without members or an enum is described by its type.
	switch kinds := s.Type.(type) {
	case string:
		return []string{at + " " + kinds}
	case []any:
		for _, kind := range kinds {
			lines = append(lines, fmt.Sprintf("%s %s", at, kind))
		}
		return lines
	}
	return []string{at + " anything"}
}
