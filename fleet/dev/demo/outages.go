package demo

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/drill"
	"github.com/barrage-im/barrage/fleet/bench/soak"
)

// outageLength is long enough to look at the viewers after they have moved.
const outageLength = 15 * time.Second

// outages runs "barrage drill region" for visitors, one at a time.
type outages struct {
	cfg      Config
	requests chan int // indexes of regions; has room for the one that is running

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

// request returns false while another drill is running.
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
			result, err := o.drill(ctx, region)
			if err != nil {
				result = err.Error()
			}
			o.mu.Lock()
			o.state = drillState{Region: o.state.Region, Passed: err == nil, Result: result}
			o.mu.Unlock()
		}
	}
}

func (o *outages) drill(ctx context.Context, region int) (string, error) {
	survivor := o.cfg.Regions[(region+1)%len(o.cfg.Regions)]
	var out bytes.Buffer
	err := drill.Command().Run(ctx, []string{
		"region", o.cfg.Regions[region].Name, "--for", outageLength.String(), "--clients", "1", "--reason", "started on the demo page",
		"--server", survivor.Core, "--tls", o.cfg.Operator, "--token-key", o.cfg.TokenKey, "--json",
		"--force", // the edges report no room in their first second, and while this machine is busy
	}, &out, io.Discard)
	if err != nil {
		return "", err
	}
	var report struct {
		Account soak.Report `json:"account"`
	}
	if err := json.Unmarshal(out.Bytes(), &report); err != nil {
		return "", err
	}
	return fmt.Sprintf("None of %d test messages was lost, and the test viewers waited at most %.1f s.", report.Account.Sent, report.Account.ViewerSilence/1000), nil
}
