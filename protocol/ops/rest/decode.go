package rest

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// A place is the part of a request that a parameter is in, as OpenAPI names it.
type place string

const (
	inPath   place = "path"
	inQuery  place = "query"
	inHeader place = "header"
)

// A parameter is a field that does not come from the body.
type parameter struct {
	name  string
	in    place
	field reflect.StructField
}

// fields are the fields of an In, by where they come from.
type fields struct {
	parameters []parameter
	body       []reflect.StructField
	required   []string // members that the body must have
	strict     bool     // see StrictOp
}

func fieldsOf(in reflect.Type) *fields {
	f := &fields{}
	for _, field := range reflect.VisibleFields(in) {
		from := inPath
		name := field.Tag.Get(string(from))
		for _, other := range []place{inQuery, inHeader} {
			if name == "" {
				from, name = other, field.Tag.Get(string(other))
			}
		}
		switch {
		case name != "":
			f.parameters = append(f.parameters, parameter{name, from, field})
		case !field.Anonymous:
			f.body = append(f.body, field)
			if name, always := jsonName(field); always {
				f.required = append(f.required, name)
			}
		}
	}
	return f
}

// jsonName is a field's name in JSON, and whether the member is always present.
func jsonName(f reflect.StructField) (name string, always bool) {
	name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
	return name, !slices.Contains(strings.Split(options, ","), "omitempty")
}

// decode fills the input struct from the request. It refuses unknown parameters, because
// a misspelt option must not be ignored.
func (f *fields) decode(r *http.Request, in any) error {
	v := reflect.ValueOf(in).Elem()
	if len(f.body) > 0 || f.strict { // first, so that it cannot replace a parameter
		if err := f.decodeBody(r, in); err != nil {
			return err
		}
	}
	var query url.Values
	if r.URL.RawQuery != "" {
		var err error
		if query, err = url.ParseQuery(r.URL.RawQuery); err != nil {
			return Invalid("the query of the URL is malformed")
		}
	}
	for i := range f.parameters {
		p := &f.parameters[i]
		var values []string
		switch p.in {
		case inPath:
			values = []string{r.PathValue(p.name)}
		case inHeader:
			values = r.Header.Values(p.name)
		case inQuery:
			values = query[p.name]
			delete(query, p.name)
		}
		field := v.FieldByIndex(p.field.Index)
		inBody := reflect.New(field.Type()).Elem()
		inBody.Set(field)
		field.SetZero()
		if err := p.set(field, values); err != nil {
			return err
		}
		if !inBody.IsZero() && !reflect.DeepEqual(inBody.Interface(), field.Interface()) {
			return Invalid("body: %s belongs in the %s of the request", p.name, p.in)
		}
	}
	for name := range query {
		return Invalid("unknown parameter %.80q; see /v1/openapi.json", name)
	}
	return nil
}

func (f *fields) decodeBody(r *http.Request, in any) error {
	text, err := io.ReadAll(r.Body)
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return &Problem{Status: http.StatusRequestEntityTooLarge, Code: "too_large", Message: fmt.Sprintf("the body has more than %d bytes", tooLarge.Limit)}
	}
	if err != nil {
		return Invalid("the body did not arrive")
	}
	if f.strict && !utf8.Valid(text) {
		return Invalid("the body is not UTF-8; convert the text to UTF-8 before you send it")
	}
	if len(bytes.TrimSpace(text)) == 0 {
		text = []byte("{}")
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(in); err != nil {
		return Invalid("body: %s", mistake(err, reflect.TypeOf(in)))
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return Invalid("body: there is more after the JSON object")
	}
	if len(f.required) == 0 {
		return nil
	}
	given := map[string]json.RawMessage{}
	_ = json.Unmarshal(text, &given) // cannot fail: it was decoded above
	for _, name := range f.required {
		// Programs write null for a list that they have not set. It must not mean an
		// empty list.
		if given[name] == nil || string(given[name]) == "null" {
			return Invalid("body: %s is missing", name)
		}
	}
	return nil
}

// mistake says what is wrong with JSON, for people who do not know the types of this program.
func mistake(err error, in reflect.Type) string {
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		field := cmp.Or(memberPath(in, wrong.Field), "it")
		return fmt.Sprintf("%s must be %s, not %s", field, typeName(wrong.Type), strings.NewReplacer("a array", "a list", "a object", "an object").Replace("a "+wrong.Value))
	}
	if _, ok := errors.AsType[base64.CorruptInputError](err); ok {
		return "data must be bytes in base64"
	}
	if _, ok := errors.AsType[*json.SyntaxError](err); ok || errors.Is(err, io.ErrUnexpectedEOF) {
		return "it is not JSON: " + err.Error()
	}
	return strings.TrimPrefix(err.Error(), "json: ")
}

// memberPath removes the names of embedded structs from a path that encoding/json reports.
// The caller's JSON does not have them.
func memberPath(t reflect.Type, path string) string {
	var members []string
	for name := range strings.SplitSeq(path, ".") {
		for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
			t = t.Elem()
		}
		if t.Kind() == reflect.Struct {
			if f, ok := t.FieldByName(name); ok && f.Anonymous {
				continue
			}
			for _, f := range reflect.VisibleFields(t) {
				if member, _ := jsonName(f); member == name {
					t = f.Type
				}
			}
		}
		members = append(members, name)
	}
	return strings.Join(members, ".")
}

func typeName(t reflect.Type) string {
	switch t.Kind() { //nolint:exhaustive // requests have no other kinds
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return "a string of bytes in base64"
		}
		return "a list"
	case reflect.Struct, reflect.Map, reflect.Pointer:
		return "an object"
	}
	return "a whole number"
}

// set parses a parameter. An empty one counts as absent.
func (p *parameter) set(v reflect.Value, values []string) error {
	// Invalid UTF-8 cannot be passed on to core in a protobuf string.
	if p.in != inHeader && slices.ContainsFunc(values, func(s string) bool { return !utf8.ValidString(s) }) {
		return Invalid("%s is not UTF-8; convert it to UTF-8 before you put it into the URL", p.name)
	}
	if v.Kind() == reflect.Slice {
		v.Set(reflect.ValueOf(values))
		return nil
	}
	if len(values) > 1 {
		return Invalid("%s is given more than once", p.name)
	}
	if len(values) == 0 || values[0] == "" {
		return nil
	}
	text, wrong := values[0], ""
	switch v.Kind() {
	case reflect.String:
		v.SetString(text)
	case reflect.Bool:
		yes, err := strconv.ParseBool(text)
		if err != nil {
			wrong = "want true or false"
		}
		v.SetBool(yes)
	case reflect.Uint32, reflect.Uint64:
		n, err := strconv.ParseUint(text, 10, v.Type().Bits())
		if err != nil {
			wrong = "want a whole number"
		}
		v.SetUint(n)
	default:
		panic("rest: a parameter cannot be a " + v.Type().String())
	}
	if wrong != "" {
		return Invalid("%s %.80q: %s", p.name, text, wrong)
	}
	return nil
}
