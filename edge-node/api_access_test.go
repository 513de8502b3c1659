package edgenode

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestRevocationEndsARunningExport(t *testing.T) {
	t.Parallel()
	core := startCore(t)
	api, _ := startAPI(t, core)
	core.Append("lobby", "first page")
	core.Append("lobby", texts(protocol.MaxHistory)...)
	core.Append("lobby", "last page")

	// The edge learns of the revocation while it waits for the first page.
	core.WhileReading(func() {
		revocation := &rpc.Disconnect{User: "shop", Version: 1, BeforeMs: time.Now().Add(time.Minute).UnixMilli(), UntilMs: time.Hour.Milliseconds()}
		api.edge.revoked.Learn(api.edge.Cluster(), &rpc.Disconnects{Disconnects: []*rpc.Disconnect{revocation}}, time.Now())
	})

	url := "http://" + api.edge.listeners.api.Addr().String() + "/v1/rooms/lobby/export"
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+api.token)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()

	body, err := io.ReadAll(res.Body)
	if err == nil {
		t.Error("the download ended as if it were complete")
	}
	for text, want := range map[string]bool{"first page": true, "last page": false, "revoked": true} {
		if got := strings.Contains(string(body), text); got != want {
			t.Errorf("the export contains %q: got %t, want %t", text, got, want)
		}
	}
}

func TestServerAPIAcceptsOnlyUnchangedLocks(t *testing.T) {
	t.Parallel()
	const path = "/v1/rooms/lobby/settings"
	core := startCore(t)
	api, _ := startAPI(t, core)
	core.Moderate(&rpc.Moderate{
		Room: "lobby", Action: rpc.ActionConfigure, Rank: uint32(rpc.Rank_OPERATOR),
		Configure: &wire.Configure{Set: &wire.Settings{Writers: protocol.WritersModerators}},
	})

	for _, body := range []string{`{"locked":[],"raid":true}`, `{"locked":["writers","raid"],"raid":true}`} {
		api.call(http.MethodPatch, path, body).want(t, http.StatusForbidden, "forbidden", "only an operator")
	}
	if res := api.call(http.MethodPatch, path, `{"locked":["writers"],"slow_mode_ms":5000}`); res.status != http.StatusOK {
		t.Errorf("with the locks as they are: got %v, want status 200", res)
	}
}
