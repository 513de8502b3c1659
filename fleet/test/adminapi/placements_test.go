package adminapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func placements(t *testing.T, o *office) {
	t.Helper()
	for _, c := range []struct {
		role, operation, body string
		status                int
		wantText              string
	}{
		{"operator", "POST /v1/placements/wide", `{}`, http.StatusForbidden, "requires admin"},
		{"admin", "POST /v1/placements/wide", `{"home":"us","survive":"zone"}`, 0, "needs 3 core nodes"},
		{"admin", "POST /v1/placements/wide", `{"dry_run":true}`, http.StatusOK, ""},
		{"viewer", "GET /v1/placements/wide", "", http.StatusNotFound, "unknown placement"},
		{"admin", "POST /v1/placements/wide", `{"home":"us"}`, http.StatusOK, "name:wide"},
		{"admin", "POST /v1/placements/wide", `{}`, http.StatusConflict, "already"},
		{"operator", "PUT /v1/moves", `{}`, http.StatusBadRequest, "paused"},
		{"operator", "PUT /v1/moves", `{"paused":true}`, http.StatusOK, "paused:true"},
		{"operator", "POST /v1/shards/99/split", `{}`, http.StatusNotFound, "no room shard 99"},
		{"operator", "POST /v1/shards/1/split", `{}`, http.StatusOK, "steps:"},
		{"operator", "DELETE /v1/shards/1/split", "", http.StatusOK, ""},
		{"operator", "PUT /v1/moves", `{"paused":false}`, http.StatusOK, ""},
		{"viewer", "GET /v1/placements/wide", "", http.StatusOK, "home:us"},
		{"admin", "DELETE /v1/placements/wide", "", http.StatusOK, ""},
		{"admin", "DELETE /v1/placements/default", "", http.StatusConflict, "cannot be removed"},
		{"moderator", "GET /v1/audit", "", http.StatusOK, "pia cancelled the split of shard 1"},
	} {
		code, response := o.doRequest(t, "pia", c.role, c.operation, c.body)
		if c.status != 0 && code != c.status || !strings.Contains(fmt.Sprint(response), c.wantText) {
			t.Errorf("%v: %d %v", c, code, response)
		}
	}
}
