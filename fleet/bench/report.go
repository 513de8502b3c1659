package bench

import (
	"fmt"
	"io"
	"runtime"
	"strings"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/ledger"
)

// A Report is the result of a run. Rates and CPU are for the measured period, counts for
// the whole run. CPU is user and system time together.
type Report struct {
	Mode        string    `json:"mode"`
	Began       time.Time `json:"began"`
	Servers     []string  `json:"servers"`
	Encoding    string    `json:"encoding"`
	Compress    bool      `json:"compress"`
	ResumeTLS   bool      `json:"resume_tls"`
	Rooms       int       `json:"rooms"`
	Members     int       `json:"members_per_room"`
	Publishers  int       `json:"publishers_per_room"`
	Connections int       `json:"connections"`
	Rate        float64   `json:"rate_per_room,omitempty"`
	Outstanding int       `json:"outstanding,omitempty"`
	Size        int       `json:"size"`
	Seconds     float64   `json:"seconds"`
	CPUs        int       `json:"cpus"`

	ledger.Account

	AckedPerSecond     float64 `json:"acknowledged_per_second"`
	DeliveredPerSecond float64 `json:"delivered_per_second"`
	BytesPerDelivery   float64 `json:"wire_bytes_per_delivery,omitempty"` // with TLS, TCP and IP

	ServerCPUSeconds  float64   `json:"server_cpu_seconds,omitempty"`
	ClientCPUSeconds  float64   `json:"client_cpu_seconds"`
	CPUPerAck         float64   `json:"server_cpu_us_per_acknowledged,omitempty"`
	CPUPerDelivery    float64   `json:"server_cpu_us_per_delivery,omitempty"`
	CPUPerJoin        []float64 `json:"server_cpu_us_per_join,omitempty"` // connect included; in the order of --server-pid
	ServerRSS         uint64    `json:"server_rss_bytes,omitempty"`
	RSSPerConnection  float64   `json:"server_rss_bytes_per_connection,omitempty"`
	RateLimited       uint64    `json:"rate_limited"` // publishes refused by a rate limit and retried
	LostConnections   uint64    `json:"connections_lost"`
	FirstLost         string    `json:"first_connection_lost,omitempty"`
	Storm             *Recovery `json:"storm,omitempty"`
	AccountCloses     bool      `json:"account_closes"` // the run had no problems: every message is accounted for
	UnmeasuredSeconds float64   `json:"warmup_seconds"`
}

func (r *run) report() Report {
	o := &r.opt
	rep := Report{
		Mode: o.mode, Began: r.began.UTC(), Rooms: o.Rooms, Members: o.Members, Publishers: o.Publishers,
		Connections: len(r.members) + len(r.clients), Rate: o.Rate, Size: o.Size, CPUs: runtime.NumCPU(),
		Seconds: r.after.at.Sub(r.before.at).Seconds(), UnmeasuredSeconds: o.Warmup.Seconds(),
		Account: r.ledger.Close(), Storm: r.recovery, Encoding: o.Encoding, Compress: o.Compress, ResumeTLS: o.ResumeTLS,
	}
	if o.mode == "publish" {
		rep.Rate = 0
		rep.Outstanding = o.Outstanding
	}
	for _, c := range r.clients {
		rep.RateLimited += c.RateLimited()
	}
	for _, s := range o.servers {
		rep.Servers = append(rep.Servers, s.String())
	}

	acked := float64(r.after.counts.Acked - r.before.counts.Acked)
	delivered := float64(r.after.counts.Delivered - r.before.counts.Delivered)
	if rep.Seconds > 0 {
		rep.AckedPerSecond = acked / rep.Seconds
		rep.DeliveredPerSecond = delivered / rep.Seconds
	}

	rep.ServerCPUSeconds = (r.after.usage.CPU - r.before.usage.CPU).Seconds()
	rep.ClientCPUSeconds = (r.after.self.CPU - r.before.self.CPU).Seconds()
	if acked > 0 {
		rep.CPUPerAck = rep.ServerCPUSeconds * 1e6 / acked
	}
	if delivered > 0 {
		rep.CPUPerDelivery = rep.ServerCPUSeconds * 1e6 / delivered
	}
	// After a storm, the byte counts of the members' first connections are no longer available.
	if n := r.after.messages - r.before.messages; n > 0 && o.mode != "storm" {
		rep.BytesPerDelivery = (float64(r.after.bytes) - float64(r.before.bytes)) / float64(n)
	}

	rep.ServerRSS = r.after.usage.RSS
	if len(r.members) > 0 && o.mode == "idle" {
		rep.CPUPerJoin = r.joinCPU
		rep.RSSPerConnection = float64(r.idleRSS) / float64(len(r.members))
	}

	r.mu.Lock()
	rep.LostConnections = r.lostConnections
	rep.FirstLost = r.firstLossReason
	r.mu.Unlock()
	if rep.LostConnections > 0 {
		rep.Problems = append(rep.Problems, fmt.Sprintf("%d connections broke, the first with: %s", rep.LostConnections, rep.FirstLost))
	}
	rep.AccountCloses = len(rep.Problems) == 0
	return rep
}

// print writes the summary.
func (rep Report) print(w io.Writer) {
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
