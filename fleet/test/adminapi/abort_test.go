package adminapi_test

import (
	"net/http"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// The federation process that gets the request has lost its own core node. The drill would outlast the test's timeout.
func TestRegionDrillIsAbortedFromThatRegion(t *testing.T) {
	need.Tier(t, need.Slow)
	dir := t.TempDir()
	startRegions(t, dir)
	eu := startOffice(t, dir, "eu")
	us := startOffice(t, dir, "us")
	for _, o := range []*office{eu, us} {
		_, o.schema = o.doRequest(t, "", "", "GET /v1/openapi.json", "")
		o.until(t, "GET /v1/edges", "", http.StatusOK, "edge-eu", "edge-us", "edge-ap")
	}
	us.until(t, "POST /v1/drill", `{"part":"region","name":"us","for_ms":120000,"force":true}`, http.StatusOK, "running:true")
	eu.until(t, "GET /v1/replicas", "", http.StatusOK, "unreachable:[core-us]")

	us.until(t, "DELETE /v1/drill", "", http.StatusOK, "running:false", "asked for it")

	eu.until(t, "GET /v1/replicas", "", http.StatusOK, "unreachable:[]")
	eu.until(t, "GET /v1/drills", "", http.StatusOK, "verdict:aborted")
	viewer := us.dial(t, "")
	viewer.Close()
}
