package contract_test

import (
	"crypto/rand"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
)

type object = map[string]any

func toJSON(value any) string {
	b, _ := json.Marshal(value) // only strings, numbers, and containers of them
	return string(b)
}

// variables contain values that differ between servers, such as epochs and item ids.
type variables map[string]any

var filler = regexp.MustCompile(`<(\d+) bytes>`)

// expand replaces variables and fillers in JSON text.
func (v variables) expand(text string) string {
	for name, value := range v {
		text = strings.ReplaceAll(text, `"$`+name+`"`, toJSON(value))
	}
	text = strings.ReplaceAll(text, "<random>", rand.Text())
	return filler.ReplaceAllStringFunc(text, func(s string) string { return strings.Repeat("x", number(filler.FindStringSubmatch(s)[1])) })
}

// match reports whether got has all the fields of want, and saves the values that want captures.
func (v variables) match(want, got any) bool {
	switch want := want.(type) {
	case object:
		fields, _ := got.(object)
		for name, value := range want {
			if !v.match(value, fields[name]) {
				return false
			}
		}
		return true
	case []any:
		list, _ := got.([]any)
		return slices.EqualFunc(want, list, v.match)
	case string:
		if name, ok := strings.CutPrefix(want, "?"); ok {
			v[name] = got
			return got != nil
		}
	}
	return want == got
}
