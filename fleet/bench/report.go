package bench

import (
	"fmt"
	"io"
	"strings"

	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/fleet/bench/loadgen"
)

// report adds the flags, and what only Barrage's loads measure, to the generator's report.
func (r *run) report() loadgen.Report {
	o := &r.opt
	rep := r.Report()

	rep.Mode = o.mode
	rep.Encoding = o.Encoding
	rep.Compress = o.Compress
	rep.ResumeTLS = o.ResumeTLS
	rep.Rooms = o.Rooms
	rep.Members = o.Members
	rep.Publishers = o.Publishers
	rep.Size = o.Size
	if o.mode == "publish" {
		rep.Outstanding = o.Outstanding
	} else {
		rep.Rate = o.Rate
	}
	for _, s := range o.servers {
		rep.Servers = append(rep.Servers, s.String())
	}

	rep.Connections += len(r.clients)
	for _, c := range r.clients {
		rep.RateLimited += c.RateLimited()
	}

	if members := o.allMembers(); members > 0 && o.mode == "idle" {
		rep.CPUPerJoin = r.joinCPU
		rep.RSSPerConnection = max(0, float64(rep.ServerRSS)-float64(r.emptyRSS)) / float64(members)
	}
	return rep
}

// printSummary writes the summary of a report.
func printSummary(w io.Writer, rep loadgen.Report) {
	fmt.Fprintf(w, "\n%s: %d rooms, %d members and %d publishers each, %.1f s\n", rep.Mode, rep.Rooms, rep.Members, rep.Publishers, rep.Seconds)
	if rep.Sent > 0 {
		fmt.Fprintf(w, "  sent %d = acknowledged %d + refused %d + unknown %d\n", rep.Sent, rep.Acknowledged, rep.Refused, rep.Unknown)
		for reason, n := range rep.Refusals {
			fmt.Fprintf(w, "    %s: %d\n", reason, n)
		}
		fmt.Fprintf(w, "  delivered %d of %d: lost %d, duplicated %d, out of order %d, gaps %d\n",
			rep.Delivered, rep.Expected, rep.Lost, rep.Duplicated, rep.OutOfOrder, rep.Gaps)
		fmt.Fprintf(w, "  %.0f acknowledged/s, %.0f delivered/s\n", rep.AckedPerSecond, rep.DeliveredPerSecond)
		if rep.BytesPerDelivery > 0 {
			fmt.Fprintf(w, "  %.0f bytes on the wire per delivery\n", rep.BytesPerDelivery)
		}
		printLatency(w, "publish to ack     ", rep.Ack)
		if rep.Delivery.Max > 0 { // not measured with --read-back
			printLatency(w, "publish to delivery", rep.Delivery)
		}
	}

	if rep.RateLimited > 0 {
		fmt.Fprintf(w, "  slowed by rate limits: %d publishes were delayed; raise user_rate and publish_rate of the rooms' policy\n"+
			"    (barrage room policy), or spread the load over more --rooms and --publishers\n", rep.RateLimited)
	}

	if rep.ServerRSS > 0 {
		fmt.Fprintf(w, "  servers: %.2f CPU-s, %.1f MB resident\n", rep.ServerCPUSeconds, float64(rep.ServerRSS)/1e6)
		if rep.Sent > 0 {
			fmt.Fprintf(w, "  %.2f CPU-µs per acknowledged message, %.2f per delivery\n", rep.CPUPerAck, rep.CPUPerDelivery)
		}
		if rep.Mode == "idle" {
			fmt.Fprintf(w, "  %.1f KB resident per connection\n", rep.RSSPerConnection/1e3)
			fmt.Fprintf(w, "  CPU-µs per connect and join, by process: %.0f\n", rep.CPUPerJoin)
		}
	}

	if rep.Storm != nil {
		fmt.Fprintf(w, "  %d members had caught up %.0f ms after they were disconnected\n", rep.Storm.Members, rep.Storm.LiveMS)
	}

	if rep.AccountCloses {
		fmt.Fprintln(w, "  every message is accounted for")
		return
	}
	fmt.Fprintf(w, "  MESSAGES ARE MISSING OR WRONG: %s\n", strings.Join(rep.Problems, "; "))
}

func printLatency(w io.Writer, what string, s ledger.Summary) {
	fmt.Fprintf(w, "  %s  p50 %.2f  p90 %.2f  p99 %.2f  p99.9 %.2f  max %.2f ms\n", what, s.P50, s.P90, s.P99, s.P999, s.Max)
}
