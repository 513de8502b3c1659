package cmd

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/barrage-im/barrage/predictor/forecast"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// maxLine is the maximum length of a line in bytes: four times a history of 28 days of
// minutes.
const maxLine = 4 << 20

// A lineOpening is the first line of a conversation. With Series, the next lines ask for
// forecasts; with Trace, they ask the capacity policy for replicas.
type lineOpening struct {
	Series    *string   `json:"series"`
	Step      int       `json:"step_s"`
	Seasons   []int     `json:"seasons"`
	Horizon   int       `json:"h"`
	Quantiles []float64 `json:"quantiles"`

	Trace    *string   `json:"trace"`
	Tick     int       `json:"tick_s"`
	Capacity float64   `json:"capacity"`
	Startup  int       `json:"startup_s"`
	Drain    int       `json:"drain_s"`
	Min      int       `json:"min"`
	Periods  []int     `json:"season_steps"`
	History  []float64 `json:"history"`
	Start    time.Time `json:"start"`    // of the history; optional
	Timezone string    `json:"timezone"` // of regular shows; optional
}

// A lineQuestion is a line after the first one.
type lineQuestion struct {
	Origin *int       `json:"origin"`
	Y      []*float64 `json:"y"` // null: the sample is missing

	T        *int       `json:"t"`
	Metric   *float64   `json:"metric"`
	Steps    []*float64 `json:"step_values"`
	Replicas int        `json:"replicas"`
	Ready    int        `json:"ready"`
}

// linesTool answers each line of JSON with one line, until the input ends. An invalid
// line is answered with {"error": …} and changes nothing.
func linesTool(ctx context.Context, c *cli.Call, _ *cli.NoFlags) error {
	in := bufio.NewScanner(c.In)
	in.Buffer(make([]byte, 64<<10), maxLine)
	out := json.NewEncoder(c.Out)
	var l conversation

	for in.Scan() && ctx.Err() == nil {
		if len(bytes.TrimSpace(in.Bytes())) == 0 {
			continue
		}
		response, err := l.respond(in.Bytes())
		if err != nil {
			response = map[string]string{"error": err.Error()}
		}
		if err := out.Encode(response); err != nil {
			return err
		}
	}

	if errors.Is(in.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("a line is longer than %d bytes", maxLine)
	}
	return errors.Join(in.Err(), ctx.Err())
}

// conversation is the state of the conversation.
type conversation struct {
	forecaster *forecast.Forecaster
	samples    int
	result     forecast.Forecast
	policy     *linePolicy
}

var errOpening = errors.New(`the first line is {"series": …, "step_s": 60, "seasons": [1440, 10080], "h": 15, "quantiles": […]} or {"trace": …, "capacity": …, "startup_s": 90, …}`)

func (l *conversation) respond(line []byte) (any, error) {
	var opening lineOpening
	if err := decode(line, &opening); err == nil && (opening.Series != nil || opening.Trace != nil) {
		return map[string]bool{"ok": true}, l.open(opening)
	} else if err != nil {
		return nil, err
	}

	var q lineQuestion
	if err := decode(line, &q); err != nil {
		return nil, err
	}
	switch {
	case q.Origin != nil && l.forecaster != nil:
		return l.forecast(q)
	case q.T != nil && l.policy != nil:
		return l.policy.respond(q)
	}
	return nil, errOpening
}

func decode(line []byte, into any) error {
	if err := json.Unmarshal(line, into); err != nil {
		return fmt.Errorf("not a valid line of JSON: %w", err)
	}
	return nil
}

func (l *conversation) open(o lineOpening) error {
	if o.Trace != nil {
		policy, err := newLinePolicy(o)
		if err == nil {
			l.forecaster, l.policy = nil, policy
		}
		return err
	}

	f, err := forecast.New(forecast.Config{Horizon: o.Horizon, Quantiles: o.Quantiles, Seasons: o.Seasons})
	if err != nil {
		return err
	}
	l.forecaster = f
	l.samples = 0
	l.policy = nil
	return nil
}

func (l *conversation) forecast(q lineQuestion) (any, error) {
	if *q.Origin != l.samples+len(q.Y) {
		return nil, fmt.Errorf("origin %d does not match the samples: %d were sent before and %d now", *q.Origin, l.samples, len(q.Y))
	}

	y := values(q.Y)
	if l.samples == 0 {
		l.forecaster.Fit(y, nil)
	} else {
		for _, v := range y {
			l.forecaster.Update(v, nil)
		}
	}
	l.samples += len(y)

	if err := l.forecaster.Forecast(&l.result); err != nil {
		return nil, err
	}
	return struct {
		Mean []float64   `json:"mean"`
		Q    [][]float64 `json:"q"`
	}{l.result.Point, l.result.Quantiles}, nil
}

func values(list []*float64) []float64 {
	out := make([]float64, len(list))
	for i, v := range list {
		out[i] = math.NaN()
		if v != nil {
			out[i] = *v
		}
	}
	return out
}
