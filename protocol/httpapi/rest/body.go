package rest

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// decodeBody fills the input struct from the JSON in the body of a request.
func (f *fields) decodeBody(r *http.Request, in any) error {
	text, err := f.readBody(r)
	if err != nil {
		return err
	}
	if err := unmarshal(text, in); err != nil {
		if err := unmarshalSlowly(text, in); err != nil {
			return err
		}
	}

	// Finding missing members takes a second pass over the JSON, which for a batch is almost as slow as the first. It
	// is skipped if all required fields are non-nil slices, because those must have been in the body.
	mayBeMissing := func(field reflect.StructField) bool {
		_, required := jsonName(field)
		return required && (field.Type.Kind() != reflect.Slice || reflect.ValueOf(in).Elem().FieldByIndex(field.Index).IsNil())
	}
	if !slices.ContainsFunc(f.body, mayBeMissing) {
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

// readBody returns the body without a byte order mark. An empty one is an empty object.
func (f *fields) readBody(r *http.Request) ([]byte, error) {
	text, err := io.ReadAll(r.Body)
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, &Problem{Status: http.StatusRequestEntityTooLarge, Code: "too_large", Message: fmt.Sprintf("the body has more than %d bytes", tooLarge.Limit)}
	}
	if err != nil {
		return nil, Invalid("the body did not arrive")
	}

	text = bytes.TrimSpace(bytes.TrimPrefix(text, []byte("\ufeff")))
	switch coding := r.Header.Get("Content-Encoding"); {
	case len(text) == 0:
		return []byte("{}"), nil
	// 1F 8B begins gzip. FF FE and FE FF are the byte order marks of UTF-16.
	case bytes.HasPrefix(text, []byte("\x1f\x8b")), coding != "" && coding != "identity" && !utf8.Valid(text):
		return nil, Invalid("the body is compressed; send it without compression")
	case bytes.HasPrefix(text, []byte("\xff\xfe")), bytes.HasPrefix(text, []byte("\xfe\xff")), bytes.HasPrefix(text, []byte("{\x00")):
		return nil, Invalid("the body is UTF-16, not UTF-8; convert the text to UTF-8 before you send it")
	case form.Match(text):
		return nil, Invalid(`the body is a form, not JSON; send an object, such as {"name": "value"}`)
	case f.strict && !utf8.Valid(text):
		return nil, Invalid("the body is not UTF-8; convert the text to UTF-8 before you send it")
	}
	return text, nil
}

// form matches the start of a URL-encoded or multipart form. Content-Type does not tell: curl -d
// declares JSON as a form too.
var form = regexp.MustCompile(`^(\w[\w.%\[\]-]{0,64}=|--)`)

var errMore = errors.New("there is more after the JSON object")

// unmarshal decodes exactly one JSON value, and refuses unknown members.
func unmarshal(text []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	d.UseNumber()
	if err := d.Decode(into); err != nil {
		return err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return errMore
	}
	return nil
}

// unmarshalSlowly decodes a body that unmarshal has refused, value by value, so that the error can say where the
// mistake is. It succeeds if the only problem was integers written with a fraction, such as 600000.0.
func unmarshalSlowly(text []byte, in any) error {
	var value any
	if err := unmarshal(text, &value); errors.Is(err, errMore) {
		return Invalid("body: %v", err)
	} else if err != nil {
		return Invalid("body: it is not JSON: %v", err)
	}

	target := reflect.ValueOf(in).Elem()
	value, err := fit(value, target.Type(), "")
	if err == nil {
		text, _ = json.Marshal(value) // cannot fail: it was JSON
		target.SetZero()
		err = unmarshal(text, in)
	}
	if err != nil {
		return Invalid("body: %s", strings.TrimPrefix(err.Error(), "json: "))
	}
	return nil
}

// fit checks a JSON value against a type, and returns it with whole numbers written as such.
// path is its place in the body, such as messages[3].text.
func fit(value any, t reflect.Type, path string) (_ any, err error) {
	// A Patch[T] is checked as a T.
	t, _ = patched(t)
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}

	switch v := value.(type) {
	case map[string]any:
		if t.Kind() == reflect.Struct && !reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()) {
			return v, fitMembers(v, t, path)
		}
	case []any:
		if t.Kind() == reflect.Slice && t.Elem().Kind() != reflect.Uint8 {
			for i := 0; i < len(v) && err == nil; i++ {
				v[i], err = fit(v[i], t.Elem(), fmt.Sprintf("%s[%d]", path, i))
			}
			return v, err
		}
	case json.Number:
		if n, err := v.Float64(); err == nil && n == math.Trunc(n) && math.Abs(n) < 1<<53 {
			value = json.Number(strconv.FormatInt(int64(n), 10))
		}
	}

	text, _ := json.Marshal(value) // cannot fail: it was JSON
	if err := json.Unmarshal(text, reflect.New(t).Interface()); err != nil {
		return nil, fmt.Errorf("%s %s", cmp.Or(path, "it"), mistake(err))
	}
	return value, nil
}

func fitMembers(members map[string]any, t reflect.Type, path string) (err error) {
	known := reflect.VisibleFields(t)
	for _, member := range slices.Sorted(maps.Keys(members)) {
		i := slices.IndexFunc(known, func(f reflect.StructField) bool {
			name, _ := jsonName(f)
			return f.IsExported() && strings.EqualFold(cmp.Or(name, f.Name), member) // as encoding/json compares
		})
		switch {
		case i < 0 && path == "":
			return fmt.Errorf("unknown field %.80q", member)
		case i < 0:
			return fmt.Errorf("unknown field %.80q in %s", member, path)
		}

		if members[member], err = fit(members[member], known[i].Type, strings.TrimPrefix(path+"."+member, ".")); err != nil {
			return err
		}
	}
	return nil
}

// mistake says what is wrong with one value, for people who do not know the types of this program.
func mistake(err error) string {
	// This comes first, because an UnmarshalTypeError wraps it.
	if _, ok := errors.AsType[base64.CorruptInputError](err); ok {
		return "must be bytes in base64"
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		// wrong.Value is "array", "string" or "number 1.5", for example. These become "a list", "a string" and "1.5".
		got := strings.NewReplacer("a array", "a list", "a object", "an object", "a number ", "").Replace(fmt.Sprintf("a %.40s", wrong.Value))
		return fmt.Sprintf("must be %s, not %s", typeName(wrong.Type), got)
	}
	return "is not valid: " + err.Error()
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
	case reflect.Float64:
		return "a number"
	case reflect.Uint32:
		return "a whole number from 0 to 4294967295"
	}
	return "a whole number"
}
