package rest_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/httpapi/rest"
)

type order struct {
	Room  string   `path:"room"`
	Limit uint32   `query:"limit"`
	All   bool     `query:"all"`
	Names []string `query:"name"`
	Key   string   `header:"Key"`
	Text  string   `json:"text"`
	Data  []byte   `json:"data,omitempty"`
	List  []uint64 `json:"list,omitempty"`
	Parts []part   `json:"parts,omitempty"`
}

type part struct {
	Text string `json:"text"`
}

// sendRequest sends a request to a route that returns what it was given.
func sendRequest(t *testing.T, target, body string) (*order, error) {
	t.Helper()
	route := rest.Op("POST /rooms/{room}", "", func(_ context.Context, in *order) (*order, error) { return in, nil })
	var out any
	var err error
	mux := http.NewServeMux()
	mux.HandleFunc(route.Pattern, func(_ http.ResponseWriter, r *http.Request) { out, err = route.Serve(r.Context(), r) })
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, target, strings.NewReader(body))
	r.Header.Set("Key", "k")
	mux.ServeHTTP(httptest.NewRecorder(), r)
	got, _ := out.(*order)
	return got, err
}

func TestRequestFillsItsFields(t *testing.T) {
	got, err := sendRequest(t, "/rooms/a%2Fb?limit=5&all=true&name=x&name=y", `{"text":"hi","data":"AP8=","list":[1]}`)
	want := &order{Room: "a/b", Limit: 5, All: true, Names: []string{"x", "y"}, Key: "k", Text: "hi", Data: []byte{0, 255}, List: []uint64{1}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestRequestsAreTakenAsProgramsWriteThem(t *testing.T) {
	want := &order{Room: "a", Names: []string{"x", "y"}, Key: "k", Text: "hi", List: []uint64{600000, 1<<63 + 1}}
	for _, c := range []struct{ query, body string }{
		{"name[]=x&name[]=y", "\ufeff" + `{"text":"hi","list":[600000,9223372036854775809]}`},
		{"name%5B1%5D=y&name%5B0%5D=x", `{"text":"hi","list":[600000.0,9223372036854775809]}`},
		{"name=x&name=y", `{"text":"hi","list":[6e5,9223372036854775809],"parts":null}`},
	} {
		if got, err := sendRequest(t, "/rooms/a?"+c.query, c.body); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s %s: got %+v, %v", c.query, c.body, got, err)
		}
	}
}

func TestMistakesAreNamed(t *testing.T) {
	for _, c := range []struct{ target, body, want string }{
		{"/rooms/a", `{"text":"hi","room":"b"}`, "room belongs in the path"},
		{"/rooms/a", `{"text":"hi","Limit":7}`, "limit belongs in the query"},
		{"/rooms/a", `{}`, "text is missing"},
		{"/rooms/a", `{"text":null}`, "text is missing"},
		{"/rooms/a", `{"text":["hi"]}`, "text must be a string, not a list"},
		{"/rooms/a", `{"text":"hi","list":"1"}`, "list must be a list, not a string"},
		{"/rooms/a", `{"text":"hi","list":[-1]}`, "list[0] must be a whole number, not -1"},
		{"/rooms/a", `{"text":"hi","list":[1.0,2,2.5]}`, "list[2] must be a whole number, not 2.5"},
		{"/rooms/a", `{"text":"hi","list":[1e999]}`, "list[0] must be a whole number, not 1e999"},
		{"/rooms/a", `{"text":"hi","parts":[{},{"text":5}]}`, "parts[1].text must be a string, not a number"},
		{"/rooms/a", `{"text":"hi","parts":[{},{"txt":""}]}`, `unknown field "txt" in parts[1]`},
		{"/rooms/a", `text=hi&key=1`, "a form, not JSON"},
		{"/rooms/a", "--x\r\nContent-Disposition: form-data", "a form, not JSON"},
		{"/rooms/a", "\x1f\x8b\x08\x00", "compressed"},
		{"/rooms/a", "\xff\xfe{\x00}\x00", "UTF-16"},
		{"/rooms/a?limit[]=1", `{"text":"hi"}`, `unknown parameter "limit[]"`},
		{"/rooms/a?name[0]=a&name[2]=c", `{"text":"hi"}`, `unknown parameter "name[2]"`},
		{"/rooms/a", `[]`, "it must be an object, not a list"},
		{"/rooms/a", `{"text":"hi","data":"?"}`, "data must be bytes in base64"},
		{"/rooms/a", `{"text":"hi"} {}`, "more after the JSON object"},
		{"/rooms/a", `{"text":"hi"}}`, "more after the JSON object"},
		{"/rooms/a", `{"text":{}}`, "text must be a string, not an object"},
		{"/rooms/a?limit=-1", `{"text":"hi"}`, "want a whole number"},
		{"/rooms/a?limit=1&limit=2", `{"text":"hi"}`, "more than once"},
		{"/rooms/a?all=maybe", `{"text":"hi"}`, "true or false"},
		{"/rooms/a?lmit=1", `{"text":"hi"}`, `unknown parameter "lmit"`},
	} {
		_, err := sendRequest(t, c.target, c.body)
		var p *rest.Problem
		if !errors.As(err, &p) || p.Status != http.StatusBadRequest || !strings.Contains(p.Message, c.want) {
			t.Errorf("%s %s: %v; want %q", c.target, c.body, err, c.want)
		}
	}
}

func TestDocumentDescribesEachField(t *testing.T) {
	route := rest.Op("POST /v1/rooms/{room}", "Makes an order.", func(_ context.Context, in *order) (*order, error) { return in, nil })
	text, err := json.Marshal(rest.Describe(rest.API{Failure: rest.Problem{}}, []rest.Route{route}))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`"in":"path","name":"room","required":true`, `"in":"header","name":"Key"`, `"items":{"type":"string"},"type":"array"`,
		`"operationId":"post_rooms_one"`, `"required":["text"]`, `"type":"boolean"`, `"$ref":"#/components/schemas/Problem"`,
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("no %s in %s", want, text)
		}
	}
	if strings.Contains(string(text), `"-"`) {
		t.Errorf("a field that is not part of the answer is described in %s", text)
	}
}
