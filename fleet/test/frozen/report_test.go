package frozen

import (
	"fmt"
	"strings"
	"time"
)

// A report is what a release reported about its data.
type report struct {
	Time      time.Time      `json:"time"`      // when the node was killed
	Responses map[string]any `json:"responses"` // by query
}

// diff describes where the JSON value got differs from want. Each line begins with the path
// of a member. Later versions may add members to objects, so those are not differences.
func diff(path string, got, want any) (lines []string) {
	switch want := want.(type) {
	case map[string]any:
		if got, ok := got.(map[string]any); ok {
			for name := range want {
				lines = append(lines, diff(path+"."+name, got[name], want[name])...)
			}
			return lines
		}
	case []any:
		if got, ok := got.([]any); ok && len(got) == len(want) {
			for i := range want {
				lines = append(lines, diff(fmt.Sprintf("%s.%d", path, i), got[i], want[i])...)
			}
			return lines
		}
	default:
		if got == want || strings.HasSuffix(path, ".until_ms") && isPostponedEnd(got, want) {
			return nil
		}
	}
	return []string{fmt.Sprintf("%s = %v, want %v", path, got, want)}
}

// maxUncounted bounds the time that a frozen shard has not counted: restarts while it was filled, and this start.
const maxUncounted = time.Minute

// isPostponedEnd reports whether a sanction ends later than a release has said, by no more than the uncounted time. Up
// to 0.4.0, the shown end ignored that time, although the sanction lasted longer by it.
func isPostponedEnd(got, want any) bool {
	gotMS, _ := got.(float64)
	wantMS, _ := want.(float64)
	return wantMS < gotMS && gotMS <= wantMS+float64(maxUncounted.Milliseconds())
}
