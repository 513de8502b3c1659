package schedule

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/ops/textfile"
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

// ReadFile reads a list in YAML or JSON. Errors name the file and the line.
func ReadFile(path string) ([]Rule, error) {
	text, err := textfile.ReadFile(path, MaxBytes)
	if err != nil {
		return nil, err
	}
	var list List
	lines, err := config.ParseYAML(path, text, &list)
	if err != nil {
		return nil, err
	}
	return list.rules(path, lines)
}

// ParseJSON reads a list that a server has sent. It ignores unknown members, because the server
// may run a newer version.
func ParseJSON(text []byte) ([]Rule, error) {
	var list List
	if err := json.Unmarshal(text, &list); err != nil || list.Events == nil {
		return nil, errors.New(`it is not a schedule: want JSON such as {"events": []}`)
	}
	return list.rules("the schedule", nil)
}

func (l List) rules(name string, lines config.Lines) (rules []Rule, err error) {
	if len(l.Events) > MaxEvents {
		return nil, fmt.Errorf("%s: %d events are too many; keep at most %d, and remove those that are over", name, len(l.Events), MaxEvents)
	}
	var errs []error
	for i := 0; i < len(l.Events) && len(errs) < maxProblems; i++ {
		e, key, where := l.Events[i], fmt.Sprintf("events[%d]", i), name
		e.Timezone = cmp.Or(e.Timezone, l.Timezone)
		r, err := e.Rule()
		if err == nil {
			rules = append(rules, r)
			continue
		}
		if line := lines[key]; line > 0 {
			where = fmt.Sprintf("%s:%d", name, line)
		}
		errs = append(errs, fmt.Errorf("%s: %s %.60q: %w", where, key, e.Name, err))
	}
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	return rules, nil
}
