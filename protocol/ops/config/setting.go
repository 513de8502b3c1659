package config

import (
	"encoding"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// Setting is one key of an effective configuration, in printable form.
type Setting struct {
	Key    string `json:"key"`
	Value  string `json:"value"`
	Origin string `json:"origin"`
	Help   string `json:"help,omitempty"`
}

// Settings lists the effective configuration in the order of its struct, with
// origins as Load returned them. Secrets are redacted.
func Settings(cfg any, origins Origins) []Setting {
	var settings []Setting
	for _, f := range fieldsOf(cfg) {
		settings = append(settings, Setting{f.key, f.redactedText(), origins[f.key], f.tag.Get("help")})
	}
	return settings
}

// urlCredentials matches the user and password of a URL, also inside a list.
var urlCredentials = regexp.MustCompile(`://[^/?#\s]+@`)

// redactedText is text without the credentials that are not of type Secret: those in URLs, and
// tokens that may be passed as flags (tag value:"TOKEN").
func (f field) redactedText() string {
	if f.tag.Get("value") == "TOKEN" && !f.value.IsZero() {
		return redacted
	}
	return urlCredentials.ReplaceAllLiteralString(f.text(), "://"+redacted+"@")
}

// text returns the field's value as YAML.
func (f field) text() string { return textOf(f.value) }

func textOf(v reflect.Value) string {
	if v.Type() == durationType || v.Type() == bytesType {
		return fmt.Sprint(v.Interface())
	}
	if m, ok := v.Interface().(encoding.TextMarshaler); ok {
		text, err := m.MarshalText()
		if err != nil {
			return err.Error()
		}
		return string(text)
	}

	var parts []string
	switch v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			parts = append(parts, textOf(v.Index(i)))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case reflect.Map:
		byKey := map[string]string{}
		for _, k := range v.MapKeys() {
			byKey[fmt.Sprint(k)] = textOf(v.MapIndex(k))
		}
		for _, k := range slices.Sorted(maps.Keys(byKey)) {
			parts = append(parts, k+": "+byKey[k])
		}
		return "{" + strings.Join(parts, ", ") + "}"
	case reflect.Struct:
		for _, f := range structFields(v) {
			if !f.value.IsZero() {
				parts = append(parts, f.name+": "+textOf(f.value))
			}
		}
		return "{" + strings.Join(parts, ", ") + "}"
	default:
		return fmt.Sprint(v.Interface())
	}
}

// suggestion returns "; did you mean x?" if one of the names is similar.
func suggestion(word string, names []string) string {
	if best := Nearest(word, names); best != "" {
		return fmt.Sprintf("; did you mean %s?", best)
	}
	return ""
}

// Nearest returns the name that a mistyped word probably means, or "".
func Nearest(word string, names []string) string {
	best := ""
	// About one typo in three characters is tolerated. Among equally near names, the first in sorted order wins.
	bestDistance := len(word)/3 + 1
	for _, n := range slices.Sorted(slices.Values(names)) {
		if d := distance(word, n); d <= bestDistance && (best == "" || d < bestDistance) {
			best = n
			bestDistance = d
		}
	}
	return best
}

// distance returns the Levenshtein distance: the number of insertions, deletions and
// replacements.
func distance(a, b string) int {
	// After round i, row[j] is the distance between a[:i] and b[:j]. diagonal is row[j-1] of the previous round.
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}

	for i := 1; i <= len(a); i++ {
		diagonal := row[0]
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			next := min(row[j]+1, row[j-1]+1, diagonal+cost)
			diagonal = row[j]
			row[j] = next
		}
	}
	return row[len(b)]
}
