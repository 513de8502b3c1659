package demo

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/soak"
	"github.com/barrage-im/barrage/fleet/drill"
)

// outageLength is long enough to look at the viewers after they have moved.
const outageLength = 15 * time.Second

// outages runs "barrage drill region" for visitors, one at a time.
type outages struct {
	cfg      Config
	requests chan int // index of the region to take down; buffered, so that request never blocks

	mu    sync.Mutex // guards state
	state drillState
}

type drillState struct {
	Region  string `json:"region"` // empty: there was no drill yet
	Running bool   `json:"running"`
	Passed  bool   `json:"passed"`
	Result  string `json:"result"`
}

func (o *outages) current() drillState {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.state
}

// request asks run to take a region down. It returns false while another drill is running.
func (o *outages) request(region int) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.state.Running {
		return false
	}
	o.state = drillState{Region: o.cfg.Regions[region].Name, Running: true}
	o.requests <- region
	return true
}

func (o *outages) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case region := <-o.requests:
			report, err := o.drill(ctx, region)

			o.mu.Lock()
			o.state = drillState{Region: o.state.Region, Passed: err == nil, Result: describeResult(report, err)}
			o.mu.Unlock()
		}
	}
}

// drill returns the JSON that the command has printed. A drill that fails prints it too.
func (o *outages) drill(ctx context.Context, region int) ([]byte, error) {
	survivor := o.cfg.Regions[(region+1)%len(o.cfg.Regions)]
	var out bytes.Buffer
	err := drill.Command().Run(ctx, []string{
		"region", o.cfg.Regions[region].Name, "--for", outageLength.String(), "--clients", "1", "--reason", "started on the demo page",
		"--server", survivor.Core, "--tls", o.cfg.Operator, "--token-key", o.cfg.TokenKey, "--json",
		"--force", // the edges report no spare capacity in their first second, and while this machine is busy
	}, &out, io.Discard)
	return out.Bytes(), err
}

// describeResult says what a drill has measured, and why it has failed. Its report looks like this:
//
//	{"account": {"acknowledged": 420, "lost": 0, "viewer_silence_ms": 3100}}
func describeResult(printed []byte, failure error) string {
	var report struct {
		Account *soak.Report `json:"account"`
	}

	result := "There are no measurements."
	if json.Unmarshal(printed, &report) == nil && report.Account != nil {
		account := report.Account
		lost := "unknown"
		if account.Lost != nil {
			lost = fmt.Sprintf("%d of %d", *account.Lost, account.Acknowledged)
		}
		result = fmt.Sprintf("Longest silence: %.1f s. Messages lost: %s.", account.ViewerSilence/1000, lost)
	}

	if failure != nil {
		result += "\nCause: " + strings.TrimPrefix(failure.Error(), drill.ErrMissed.Error()+": ")
	}
	return result
}
