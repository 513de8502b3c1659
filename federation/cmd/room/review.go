package room

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/roomjson"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

type reviewOptions struct {
	limitOptions `yaml:",inline"`

	Decided bool `yaml:"decided" help:"show the items that were approved or denied, the latest first"`
}

func review(ctx context.Context, c operator.Call, o *reviewOptions) error {
	state := protocol.StateWaiting
	if o.Decided {
		state = protocol.StateDecided
	}

	items := []*roomjson.ReviewItem{}
	cursor := ""
	for {
		page, err := service.ReadReview(ctx, c.Core, c.Args[0], state, cursor, o.Limit-uint32(len(items)))
		if err != nil {
			return err
		}
		items = append(items, page.Items...)
		cursor = page.Cursor
		if cursor == "" || len(items) >= int(o.Limit) {
			return writeList(c, items, cursor != "", writeReview)
		}
	}
}

func writeReview(w io.Writer, items []*roomjson.ReviewItem) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "ITEM\tTIME\tSTATE\tSENDER\tWHY\tTEXT") // Flush returns any error
	for _, item := range items {
		m := cmp.Or(item.Message, &roomjson.Message{})
		state := item.State
		if item.DecidedBy != "" {
			state += " by " + item.DecidedBy
		}

		why := "held by " + item.Rule
		if item.Source == protocol.SourceReport {
			why = "reported by " + strings.Join(item.Reporters, ", ")
		}
		if detail := cmp.Or(item.Match, item.Reason); detail != "" {
			why += ": " + detail
		}

		text := m.Text
		if m.Gone != "" {
			text = "(" + m.Gone + ")"
		} else if len(m.Data) > 0 {
			text += fmt.Sprintf(" (+%s of data)", human.Size(len(m.Data)))
		}

		_, _ = fmt.Fprintf(t, "%d\t%s\t%s\t%s\t%s\t%s\n", item.ID, human.Time(time.UnixMilli(item.TimeMS)),
			operator.Printable(state), operator.Printable(m.Sender), operator.Printable(why), operator.Printable(text))
	}
	return t.Flush()
}

// decide returns the handler of the command approve or deny.
func decide(action string) func(context.Context, operator.Call, *reasonOptions) error {
	return func(ctx context.Context, c operator.Call, o *reasonOptions) error {
		id, err := strconv.ParseUint(c.Args[1], 10, 64)
		if err != nil || id == 0 {
			return ops.Usagef("ITEM %q: give the number of an item, as barrage room review shows it", c.Args[1])
		}
		res, err := moderate(ctx, c, &rpc.Moderate{Room: c.Args[0], Action: action, Item: id, Reason: o.Reason})
		if err != nil {
			return err
		}
		item := res.GetItem()
		return c.Printf(roomjson.ReviewItemOf(item), "item %d of %s was %s by %s",
			id, operator.Printable(c.Args[0]), operator.Printable(item.GetState()), operator.Printable(item.GetDecidedBy()))
	}
}
