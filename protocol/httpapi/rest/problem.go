package rest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
)

// Problem says what is wrong with a request. It can be the body of a response.
type Problem struct {
	Code    string `json:"code" doc:"for programs, such as forbidden"`
	Name    string `json:"name" doc:"the same as code; the server API has it under this name too"`
	Message string `json:"message" doc:"what is wrong"`
	Hint    string `json:"hint,omitempty" doc:"what to do"`

	Status int `json:"-"` // of the HTTP response
}

func (p *Problem) Error() string { return p.Code + ": " + p.Message }

// Write sends the problem as the response to a request.
func (p *Problem) Write(w http.ResponseWriter) {
	named := *p
	named.Name = p.Code
	WriteJSON(w, p.Status, named)
}

// Invalid returns the Problem for a request that no route can accept.
func Invalid(format string, args ...any) *Problem {
	return &Problem{Status: http.StatusBadRequest, Code: "bad_argument", Message: fmt.Sprintf(format, args...), Hint: "see /v1/openapi.json"}
}

// CheckMilliseconds refuses a time that was given in seconds by mistake. 0 means absent.
func CheckMilliseconds(name string, ms int64) error {
	const year2000 = 946_684_800_000
	if ms != 0 && ms < year2000 {
		return Invalid("%s is before the year 2000: it counts milliseconds since 1970, not seconds", name)
	}
	return nil
}

// Unknown returns the Problem for a request that no route matches. It distinguishes a
// wrong method from a wrong path, and sets the header Allow. catchAll is the pattern
// under which mux has the handler that calls it.
func Unknown(w http.ResponseWriter, r *http.Request, mux *http.ServeMux, catchAll string) *Problem {
	var methods []string
	for _, m := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete} {
		probe := r.Clone(r.Context())
		probe.Method = m
		if _, pattern := mux.Handler(probe); pattern != catchAll {
			methods = append(methods, m)
		}
	}
	if len(methods) == 0 {
		return &Problem{Status: http.StatusNotFound, Code: "not_found", Message: "there is nothing at this path", Hint: "see /v1/openapi.json"}
	}
	allow := strings.Join(methods, ", ")
	w.Header().Set("Allow", allow)
	return &Problem{Status: http.StatusMethodNotAllowed, Code: "bad_method", Message: "this path supports " + allow, Hint: "see /v1/openapi.json"}
}

// WriteJSON writes a response as JSON. Text stays as it is: & and < are not escaped, because no
// browser reads the response as a page.
func WriteJSON(w http.ResponseWriter, status int, out any) {
	w.Header().Set("Content-Type", "application/json")
	if status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Bearer realm="barrage"`)
	}
	w.WriteHeader(status)
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	_ = e.Encode(out) // the client may have disconnected
}
