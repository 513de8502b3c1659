package dev

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// TestLateDuplicateIsFoundInEveryRegion sends a job of an hour ago to each region. Only one of
// their core nodes leads the room, and the others have to ask it.
func TestLateDuplicateIsFoundInEveryRegion(t *testing.T) {
	need.Tier(t, need.Slow)
	dev := launch(t, "--regions", "eu,us,ap", "--delay", "5ms")
	token := dev.printed(t, printedToken)[0]
	made := time.Now().Add(-time.Hour).UnixMilli()
	type published struct {
		Seq       uint64
		Duplicate bool
		Name      string
	}
	refusals := 0 // temporary ones
	post := func(host, text string) (status int, response published) {
		t.Helper()
		body := fmt.Sprintf(`{"text":%q,"key":"job-1","sent_ms":%d}`, text, made)
		var reply string
		await.True(t, "the answer is final", func() bool { // a busy machine may refuse a call temporarily
			status, _, reply = send(t, http.MethodPost, "http://"+host+"/v1/rooms/lobby/messages", body, "Authorization", "Bearer "+token)
			if status == http.StatusServiceUnavailable {
				refusals++
			}
			return status != http.StatusServiceUnavailable
		})
		if err := json.Unmarshal([]byte(reply), &response); err != nil {
			t.Fatal(err)
		}
		return status, response
	}
	for i, host := range dev.hosts() {
		status, a := post(host, "once")
		unsure := i == 0 && refusals > 0 // an earlier attempt may have stored it
		if status != http.StatusOK || a.Seq != 1 || a.Duplicate != (i > 0) && !unsure {
			t.Errorf("region %d: %d %+v", i, status, a)
		}
	}
	for i, host := range dev.hosts() {
		if status, a := post(host, "another"); status != http.StatusConflict || a.Name != "key_conflict" || a.Seq != 1 {
			t.Errorf("region %d, with another text: %d %+v", i, status, a)
		}
	}
}
