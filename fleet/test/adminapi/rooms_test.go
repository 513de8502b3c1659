package adminapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/await"
)

// read gets a page as a moderator, and returns it with one field of each item in one of its lists.
func (o *office) read(t *testing.T, path, list, field string) (page map[string]any, values string) {
	t.Helper()
	code, page := o.doRequest(t, "mia", "moderator", "GET /v1/rooms/"+path, "")
	if code != http.StatusOK {
		return page, fmt.Sprint("status ", code)
	}
	var all []string
	for _, item := range page[list].([]any) {
		all = append(all, fmt.Sprint(item.(map[string]any)[field]))
	}
	return page, strings.Join(all, " ")
}

// historyByTime is a part of TestRegionIsDrainedAndReturns.
func historyByTime(t *testing.T, o *office, ann *client.Client) {
	var ms []int64 // of messages 1 to 4
	for range 4 {
		ack, err := ann.Publish(t.Context(), "timed", client.Message{Text: "hello"})
		if err != nil {
			t.Fatal(err)
		}
		ms = append(ms, ack.Time.UnixMilli())
		await.True(t, "a later millisecond", func() bool { return time.Since(ack.Time) > 5*time.Millisecond })
	}
	await.True(t, "the replica has all messages", func() bool {
		_, seqs := o.read(t, "timed/history", "messages", "seq")
		return seqs == "1 2 3 4"
	})
	for query, want := range map[string]string{
		"1":                           "1 2 3 4, more: false",
		fmt.Sprint(ms[2]):             "3 4, more: false",
		fmt.Sprint(ms[2] + 1):         "4, more: false",
		fmt.Sprint(ms[3] + 1):         ", more: false",
		fmt.Sprint(ms[1], "&limit=2"): "2 3, more: true",
		fmt.Sprint(ms[1], "&from=1"):  "status 400, more: <nil>",
		"noon":                        "status 400, more: <nil>",
	} {
		page, seqs := o.read(t, "timed/history?time_ms="+query, "messages", "seq")
		if got := fmt.Sprint(seqs, ", more: ", page["more"]); got != want {
			t.Errorf("time_ms=%s: %s; want %s: %v", query, got, want, page)
		}
	}
	if page, got := o.read(t, "unknown/history?time_ms=1", "messages", "seq"); got != "status 404" {
		t.Errorf("a room that does not exist: %s: %v", got, page)
	}
}

// sanctionsInPages is a part of TestRegionIsDrainedAndReturns.
func sanctionsInPages(t *testing.T, o *office) {
	for _, sanction := range []string{"paged mute eve", "paged mute bob", "page* ban bob", "paged mute abe", "page* mute cid", "paged ban dan"} {
		f := strings.Fields(sanction)
		if code, response := o.doRequest(t, "mia", "moderator", "POST /v1/rooms/"+f[0]+"/moderation", fmt.Sprintf(`{"action":%q,"user":%q}`, f[1], f[2])); code != http.StatusOK {
			t.Fatalf("%s: %d %v", sanction, code, response)
		}
	}
	await.Success(t, "the replica has all sanctions", func() error {
		if page, users := o.read(t, "paged/moderation", "sanctions", "user"); users != "abe bob bob cid dan eve" || page["cursor"] != nil {
			return fmt.Errorf("it has %v", page)
		}
		return nil
	})
	for path, want := range map[string]string{
		"paged/moderation?limit=1":            "abe | bob bob | cid | dan | eve",
		"paged/moderation?limit=2":            "abe bob bob | cid dan | eve",
		"paged/moderation?limit=6":            "abe bob bob cid dan eve",
		"page*/moderation?limit=1":            "bob | cid",
		"paged/moderation?cursor=bob":         "cid dan eve",
		"paged/moderation?cursor=eve&limit=1": "",
		"paged/moderation?limit=-1":           "status 400",
	} {
		page, got := o.read(t, path, "sanctions", "user")
		for page["cursor"] != nil && len(got) <= len(want) {
			var users string
			page, users = o.read(t, fmt.Sprint(path, "&cursor=", page["cursor"]), "sanctions", "user")
			got += " | " + users
		}
		if got != want {
			t.Errorf("%s: the pages are %q, want %q", path, got, want)
		}
	}
}
