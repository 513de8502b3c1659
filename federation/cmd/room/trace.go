package room

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// showTrace shows the path of one message through edges and core nodes.
func showTrace(ctx context.Context, c operator.Call, _ *operator.Options) error {
	room, err := protocol.CanonicalRoom(c.Args[0])
	if err != nil {
		return &ops.UsageError{Err: err}
	}
	seq, err := parseSeq(c.Args[1])
	if err != nil {
		return err
	}

	spans, err := c.Core.TraceMessage(ctx, &rpc.TraceRequest{Room: room, Seq: seq})
	if err != nil {
		return err
	}
	parts := trace.Story(spans.GetSpans())

	unreachableNote := ""
	if len(spans.GetUnreachable()) > 0 {
		unreachableNote = "no answer from " + strings.Join(spans.GetUnreachable(), ", ")
	}
	if len(parts) == 0 {
		if unreachableNote != "" {
			unreachableNote = "; " + unreachableNote
		}
		return protocol.Errorf(protocol.NotFound, "there is no trace of message %d of %s%s. Edges trace slow messages, and the share of all messages that "+
			"tracing.share sets. Core nodes keep about the last 1,000 traces in memory", seq, room, unreachableNote)
	}

	if c.JSON {
		return ops.WriteJSON(c.Out, struct {
			Spans       []trace.Part `json:"spans"`
			Unreachable []string     `json:"unreachable,omitempty"`
		}{parts, spans.GetUnreachable()})
	}
	if err := writeTrace(c.Out, parts); err != nil || unreachableNote == "" {
		return err
	}
	_, err = fmt.Fprintln(c.Out, unreachableNote)
	return err
}

// writeTrace prints each span and its events. Times are relative to the beginning of
// the trace, and use the clocks of the machines.
func writeTrace(w io.Writer, parts []trace.Part) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	var traceStart time.Time
	currentTrace := ""
	for _, p := range parts {
		if p.Trace != currentTrace {
			traceStart = p.Start
			currentTrace = p.Trace
			_, _ = fmt.Fprintf(t, "trace %s, %s\nAT\tTOOK\tNODE\tREGION\tWHAT\n", p.Trace, human.Time(p.Start)) // Flush returns any error
		}
		_, _ = fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n", short(p.Start.Sub(traceStart)), short(p.End.Sub(p.Start)),
			operator.Printable(p.Node), operator.Printable(p.Region), operator.Printable(describe(p)))
	}
	return t.Flush()
}

func describe(p trace.Part) string {
	words := []string{p.Name}
	if p.Error != "" {
		words = append(words, "FAILED: "+p.Error)
	}
	for _, e := range p.Events {
		words = append(words, fmt.Sprintf("%s after %s", e.Name, short(e.Time.Sub(p.Start))))
	}
	for _, name := range slices.Sorted(maps.Keys(p.Attributes)) {
		if own, ok := strings.CutPrefix(name, "barrage."); ok {
			words = append(words, fmt.Sprintf("%s %v", own, p.Attributes[name]))
		}
	}
	return strings.Join(words, ", ")
}

// short formats a duration in milliseconds with one decimal.
func short(d time.Duration) string {
	return strconv.FormatFloat(float64(d.Microseconds())/1000, 'f', 1, 64) + "ms"
}
