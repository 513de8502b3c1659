// Package event is the command "barrage event". It announces events to the predictors, through the
// admin API of a federation process.
package event

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/federation/cmd/adminapi"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/format/schedule"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// Command returns the command "barrage event".
func Command() *cli.Command {
	return &cli.Command{
		Name: "event", Summary: "Announce events, so that edges start before the audience arrives",
		About: `
These commands call the admin API of "barrage federation" at --api, with the token in
--token-file. Changes need the role moderator.`,
		Commands: []*cli.Command{
			{Name: "list", Summary: "List the announced events", Examples: "barrage event list", Action: cli.Do(adminapi.Defaults, list)},
			{Name: "show", Args: "NAME", Summary: "Show an event", Examples: "barrage event show final", Action: cli.Do(adminapi.Defaults, show)},
			{
				Name: "set", Args: "NAME", Summary: "Announce an event, or replace it",
				Examples: "barrage event set final --start 2030-12-05T19:00Z --end 22:00 --size 80000\n" +
					"barrage event set quiz --start 20:00 --end 21:30 --days mon-fri --timezone Europe/Berlin --size 30000",
				Action: cli.Do(func() setOptions { return setOptions{Options: adminapi.Defaults()} }, set),
			},
			{Name: "remove", Args: "NAME", Summary: "Remove an event", Examples: "barrage event remove final", Action: cli.Do(adminapi.Defaults, remove)},
		},
	}
}

type setOptions struct {
	adminapi.Options `yaml:",inline"`

	Event schedule.Details `yaml:",inline"`
}

// request makes one request, about the event that the argument names if there is one.
func request(ctx context.Context, c *cli.Call, o *adminapi.Options, method string, in, out any) error {
	path := "/v1/events"
	if len(c.Args) > 0 {
		path += "/" + url.PathEscape(c.Args[0])
	}
	return o.Connect(ctx, c, func(ctx context.Context, api *adminapi.Client) error { return api.Do(ctx, method, path, in, out) })
}

func list(ctx context.Context, c *cli.Call, o *adminapi.Options) error {
	var all struct{ Events []service.AnnouncedEvent }
	if err := request(ctx, c, o, http.MethodGet, nil, &all); err != nil {
		return err
	}
	warn(c, all.Events...)
	return c.Print(all.Events, func(w io.Writer) error { return table(w, all.Events...) })
}

func show(ctx context.Context, c *cli.Call, o *adminapi.Options) error {
	return printResponse(ctx, c, o, http.MethodGet, nil)
}

func set(ctx context.Context, c *cli.Call, o *setOptions) error {
	// Check --size as it was typed: after parsing, the ambiguous "72.000" cannot be told from 72.
	for _, text := range c.Typed("size") {
		if err := schedule.CheckSize(text); err != nil {
			return ops.Usagef("%w", err)
		}
	}
	if _, err := o.Event.Rule(); err != nil {
		return ops.Usagef("%w", err)
	}
	return printResponse(ctx, c, &o.Options, http.MethodPut, o.Event)
}

func printResponse(ctx context.Context, c *cli.Call, o *adminapi.Options, method string, in any) error {
	var e service.AnnouncedEvent
	if err := request(ctx, c, o, method, in, &e); err != nil {
		return err
	}
	warn(c, e)
	return c.Print(e, func(w io.Writer) error { return table(w, e) })
}

func remove(ctx context.Context, c *cli.Call, o *adminapi.Options) error {
	var response map[string]any
	if err := request(ctx, c, o, http.MethodDelete, nil, &response); err != nil {
		return err
	}
	return c.Printf(response, "removed the event %s", c.Args[0])
}

// warn names the events that cannot be read, and those that seem to be announced twice.
func warn(c *cli.Call, events ...service.AnnouncedEvent) {
	var rules []schedule.Rule
	for _, e := range events {
		if e.Problem != "" {
			c.Warnf("the event %s cannot be read; set it again, or remove it: %s", operator.Printable(e.Name), operator.Printable(e.Problem))
		} else if r, err := e.Rule(); err == nil {
			rules = append(rules, r.Named("the event "+operator.Printable(e.Name)))
		}
	}
	for _, text := range schedule.Warnings(rules, time.Now()) {
		c.Warnf("%s", text)
	}
}

func table(out io.Writer, events ...service.AnnouncedEvent) error {
	const layout = "2006-01-02 15:04 Z07:00"
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tREGION\tSIZE\tNEXT START\tEND\tREPEATS")
	for _, e := range events {
		start, end := "over", "-"
		if e.Problem != "" {
			fmt.Fprintf(w, "%s\t-\t-\tunreadable\t-\t-\n", operator.Printable(e.Name))
			continue
		}
		if e.Next != nil {
			start, end = e.Next.Start.Format(layout), e.Next.End.Format(layout)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", operator.Printable(e.Name), operator.Printable(cmp.Or(e.Region, "all")),
			strconv.FormatFloat(e.Size, 'f', -1, 64), start, end, operator.Printable(repeats(e.Details)))
	}
	return w.Flush()
}

// repeats describes how an event repeats.
func repeats(e schedule.Details) string {
	if e.Repeat == "" && len(e.Days) == 0 {
		return "no"
	}
	text := cmp.Or(e.Repeat, "weekly")
	if e.Every > 1 {
		text += fmt.Sprintf(" (every %d)", e.Every)
	}
	for _, part := range [][2]string{{"on", strings.Join(e.Days, ",")}, {"in", e.Timezone}, {"until", e.Until}, {"except", strings.Join(e.Except, ",")}} {
		if part[1] != "" {
			text += " " + part[0] + " " + part[1]
		}
	}
	return text
}
