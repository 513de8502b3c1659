package rest

import (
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

// fields groups the fields of a route's input struct by the part of the request that fills them.
type fields struct {
	parameters []parameter
	body       []reflect.StructField
	required   []string // members that the body must have
	strict     bool     // see StrictOp
}

func fieldsOf(in reflect.Type) *fields {
	f := &fields{}
	for _, field := range reflect.VisibleFields(in) {
		// The first of the tags path, query and header that the field has says where it comes from.
		from := inPath
		name := field.Tag.Get(string(from))
		for _, other := range []place{inQuery, inHeader} {
			if name == "" {
				from = other
				name = field.Tag.Get(string(other))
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
			values = p.take(query)
		}

		// The body may have set this field too. That is accepted only if both values agree.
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

	// take has removed the known parameters.
	for name := range query {
		return Invalid("unknown parameter %.80q; see /v1/openapi.json", name)
	}
	return nil
}

// take removes a parameter from a query, and returns its values. PHP and axios write a list as
// name[]=a&name[]=b, or as name[0]=a&name[1]=b.
func (p *parameter) take(query url.Values) (values []string) {
	// takeKey moves the values of one key to the result, and reports whether there were any.
	takeKey := func(key string) bool {
		more := query[key]
		values = append(values, more...)
		delete(query, key)
		return more != nil
	}

	takeKey(p.name)
	if p.field.Type.Kind() == reflect.Slice {
		takeKey(p.name + "[]")
		for i := 0; takeKey(p.name + "[" + strconv.Itoa(i) + "]"); {
			i++
		}
	}
	return values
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

	text := values[0]
	wrong := ""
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
