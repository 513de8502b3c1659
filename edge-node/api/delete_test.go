package api

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestRemovingMemberIsNotRedirectedToDeletingRoom(t *testing.T) {
	a, w := &API{mux: http.NewServeMux()}, httptest.NewRecorder()
	a.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodDelete, "/v1/rooms/lobby/members/..", nil))
	if w.Code != http.StatusBadRequest {
		t.Errorf("got status %d and the location %q", w.Code, w.Header().Get("Location"))
	}
}
