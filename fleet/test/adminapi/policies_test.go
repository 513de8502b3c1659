package adminapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// policyPlans needs messages in the room lobby. It leaves the policies as they were.
func policyPlans(t *testing.T, o *office) {
	expect := func(role, request string, body map[string]any, status int, want string) map[string]any {
		t.Helper()
		var text []byte
		if body != nil {
			text, _ = json.Marshal(body)
		}
		code, response := o.doRequest(t, "ada", role, request, string(text))
		if code != status || !strings.Contains(fmt.Sprint(response), want) {
			t.Fatalf("%s: %d %v, want %d and %q", request, code, response, status, want)
		}
		return response
	}
	table := expect("viewer", "GET /v1/policies", nil, http.StatusOK, "")
	first, original := table["version"], table["policies"]
	table["policies"] = []any{map[string]any{"pattern": "lob*", "retain_messages": 5000}}
	table = expect("admin", "PUT /v1/policies", table, http.StatusOK, "needs_confirmation:false")
	table["policies"] = original
	expect("admin", "POST /v1/policies/plan", table, http.StatusOK, "room:lobby")
	expect("admin", "PUT /v1/policies", table, http.StatusConflict, "confirmation_required")
	table["accept_loss"] = true
	expect("admin", "PUT /v1/policies", table, http.StatusOK, "needs_confirmation:true")

	expect("moderator", "GET /v1/policies/versions", nil, http.StatusOK, "ada")
	expect("viewer", fmt.Sprint("GET /v1/policies/versions/", first), nil, http.StatusOK, fmt.Sprint(original))
	expect("viewer", "GET /v1/policies/versions/999", nil, http.StatusNotFound, "not stored")
	expect("viewer", "GET /v1/policies/diff", nil, http.StatusOK, "from:5000 key:retain_messages")
	expect("viewer", fmt.Sprint("GET /v1/policies/diff?from=", first), nil, http.StatusOK, "changes:[]")
	expect("viewer", "GET /v1/policies/diff?to=last", nil, http.StatusBadRequest, "not a version")

	one := map[string]any{"policies": []any{map[string]any{"pattern": "lobby", "user_rate": 7}}, "dry_run": true}
	expect("admin", "PATCH /v1/policies", one, http.StatusOK, "key:user_rate to:7")
	expect("viewer", fmt.Sprint("GET /v1/policies/diff?from=", first), nil, http.StatusOK, "changes:[]")
	one["dry_run"] = false
	table["version"] = expect("admin", "PATCH /v1/policies", one, http.StatusOK, "1 room (lobby)")["version"]
	expect("admin", "PUT /v1/policies", table, http.StatusOK, "removed_patterns:[lobby]")

	move := map[string]any{"rooms": []string{"lob*"}, "voters": 0, "dry_run": true}
	expect("operator", "PATCH /v1/placements/default", move, http.StatusForbidden, "admin")
	expect("admin", "POST /v1/placements/other", move, http.StatusOK, "rooms:1 summary:1 room (lobby)")
}
