package schedule

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/barrage-im/barrage/protocol/format/textfile"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

// MaxBytes limits a schedule in JSON. It is more than core can store.
const MaxBytes = 8 << 20

// maxProblems is how many invalid events an error describes.
const maxProblems = 10

// A List is the content of a file, and what a federation process serves to predictors.
type List struct {
	Timezone string  `yaml:"timezone" json:"timezone,omitempty"` // of events that have none
	Events   []Event `yaml:"events" json:"events"`
}

// An entry is an event in a file.
type entry struct {
	Event `yaml:",inline"`

	SizeText string            `yaml:"size"` // takes the place of Size, to tell 72.000 from 72
	Next     map[string]string `yaml:"next"` // of "barrage event list -o json"; not used
	Problem  string            `yaml:"problem"`
}

func (e entry) rule(zone string) (r Rule, err error) {
	sizeWarning := CheckSize(e.SizeText)
	if e.Size, err = strconv.ParseFloat(cmp.Or(e.SizeText, "0"), 64); err != nil {
		return r, cmp.Or(sizeWarning, fmt.Errorf("size %.40q is not a number", e.SizeText))
	}
	r, err = e.inZone(zone).Rule()
	r.sizeWarning = sizeWarning // not an error, because release 0.2.0 accepts it
	return r, err
}

// ReadFile reads a list in YAML or JSON, or the output of "barrage event list -o json". Errors
// name the file and the line.
func ReadFile(path string) ([]Rule, error) {
	text, err := textfile.ReadFile(path, MaxBytes)
	if err != nil {
		return nil, err
	}

	// "barrage event list -o json" prints a bare array.
	if plain, _, err := textfile.Decode(text); err == nil && bytes.HasPrefix(bytes.TrimSpace(plain), []byte("[")) {
		text = slices.Concat([]byte(`{"events": `), plain, []byte("\n}"))
	}

	var list struct {
		Timezone string  `yaml:"timezone"`
		Events   []entry `yaml:"events"`
	}
	lines, err := config.ParseYAML(path, text, &list)
	if err != nil {
		return nil, err
	}
	if len(list.Events) > MaxEvents {
		return nil, fmt.Errorf("%s: %d events are too many; keep at most %d, and remove those that are over", path, len(list.Events), MaxEvents)
	}

	var rules []Rule
	var errs []error
	for i := 0; i < len(list.Events) && len(errs) < maxProblems; i++ {
		e := list.Events[i]
		key := fmt.Sprintf("events[%d]", i)
		where := path
		if line := lines[key]; line > 0 {
			where = fmt.Sprintf("%s:%d", path, line)
		}
		label := fmt.Sprintf("%s: %s %.60q", where, key, e.Name)
		if r, err := e.rule(list.Timezone); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", label, err))
		} else {
			rules = append(rules, r.Named(label))
		}
	}

	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	return rules, nil
}

// ParseJSON reads a list that a server has sent. The server may run a newer version, so unknown
// members are ignored, and an event that cannot be read is left out. skipped has an error for each.
func ParseJSON(text []byte) (rules []Rule, skipped []error, err error) {
	var list struct {
		Timezone string
		Events   []json.RawMessage
	}
	switch err := json.Unmarshal(text, &list); {
	case err != nil || list.Events == nil:
		return nil, nil, errors.New(`it is not a schedule: want JSON such as {"events": []}`)
	case len(list.Events) > MaxEvents:
		return nil, nil, fmt.Errorf("%d events are too many; the limit is %d", len(list.Events), MaxEvents)
	}

	for i, raw := range list.Events {
		var e Details
		var r Rule
		err := json.Unmarshal(raw, &e)
		if err == nil {
			r, err = e.inZone(list.Timezone).Rule()
		}
		if err != nil {
			skipped = append(skipped, fmt.Errorf("events[%d] with start %.60q: %w", i, e.Start, err))
			continue
		}
		rules = append(rules, r.Named(fmt.Sprintf("the admin API's event with start %.60q", e.Start)))
	}
	return rules, skipped, nil
}

// inZone gives an event the time zone of its list, unless it has its own. An offset after a date
// only fixes the first start, so such an event still follows the list's summer time.
func (e Details) inZone(name string) Details {
	start, _ := parseTime("start", e.Start) // Rule reports the error
	if own := start.hasZoneName || start.zone != nil && !start.hasDate; !own {
		e.Timezone = cmp.Or(e.Timezone, name)
	}
	return e
}
