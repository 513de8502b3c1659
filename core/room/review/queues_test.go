package review

import (
	"fmt"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/core/room/policy"
	"github.com/barrage-im/barrage/core/room/txn/txntest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

type recorder struct{ events []string }

func (*recorder) QueueChanged(string, *wire.ReviewState) {}

func (r *recorder) ItemChanged(_ string, e Event) {
	r.events = append(r.events, e.Type)
}

func TestPurgeDeniesMergedReports(t *testing.T) {
	tx, store := txntest.New()
	seen := &recorder{}
	q := New(tx, policy.New(tx), seen)
	for _, actor := range []string{"ann", "bob"} {
		q.Report(&rpc.Moderate{Room: "r", Actor: actor, Message: &wire.Message{Seq: 1, Sender: "eve", Text: "spam"}}, 1, false, &rpc.Result{})
	}
	q.Purge(&rpc.Moderate{Room: "r", User: "eve"})
	page, err := ReadPage(store, &rpc.RoomRequest{Room: "r", State: protocol.StateDecided}, rpc.Rank_MODERATOR)
	if err != nil || len(page.Items) != 1 || len(page.Items[0].Reporters) != 2 || page.Items[0].Message.Text != "" || q.Bytes() != 0 {
		t.Errorf("page %v, error %v; want one item with two reporters and no text", page, err)
	}
	if want := []string{rpc.EventMessageReported, rpc.EventMessageDenied}; !slices.Equal(seen.events, want) {
		t.Errorf("events %v, want %v", seen.events, want)
	}
}

// An edge gives a result with SameForAll to other members, whose reports then never arrive.
func TestReportSaysWhenItsResultIsTheSameForAll(t *testing.T) {
	for name, c := range map[string]struct {
		reporters       int // of the message, so far
		otherMessages   int // that have been reported
		byAnn           bool
		readOnly, muted bool
		want            bool
	}{
		"the first report":                  {},
		"the list has space":                {reporters: 9},
		"the list is full":                  {reporters: 10, want: true},
		"the list is full for visitors":     {reporters: 5, readOnly: true, want: true},
		"the list is full for a muted user": {reporters: 5, muted: true},

		"the queue is full":                  {otherMessages: 200, want: true},
		"the queue is full for visitors":     {otherMessages: 20, readOnly: true, want: true},
		"the queue is full for a muted user": {otherMessages: 20, muted: true},
		"the reporter has used her share":    {otherMessages: MaxWaitingOfUser, byAnn: true},
	} {
		t.Run(name, func(t *testing.T) {
			tx, _ := txntest.New()
			q := New(tx, policy.New(tx), &recorder{})
			q.WaitingLimit = 200
			report := func(actor string, seq int) *rpc.Moderate {
				return &rpc.Moderate{Room: "r", Actor: actor, Message: &wire.Message{Seq: uint64(seq), Sender: "eve", Text: "spam"}}
			}
			for i := range c.reporters {
				q.Report(report(fmt.Sprint("user", i), 1), 1, false, &rpc.Result{})
			}
			for i := range c.otherMessages {
				actor := fmt.Sprint("user", i)
				if c.byAnn {
					actor = "ann"
				}
				q.Report(report(actor, 2+i), 1, false, &rpc.Result{})
			}

			m := report("ann", 1)
			m.ReadOnly = c.readOnly
			res := &rpc.Result{}
			q.Report(m, 1, c.readOnly || c.muted, res)

			if res.GetSameForAll() != c.want {
				t.Errorf("got %v, want %v", res.GetSameForAll(), c.want)
			}
		})
	}
}
