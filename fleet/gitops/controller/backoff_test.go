package controller

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
)

func TestBackoff(t *testing.T) {
	refused := stepResult{err: gitrepo.ErrRefused, pushErr: gitrepo.ErrRefused}
	noGit := stepResult{err: gitrepo.ErrUnreachable}
	hiddenPush := stepResult{waits: "the repository cannot be read", pushErr: gitrepo.ErrUnreachable}
	rejectedMeanwhile := stepResult{waits: "soaking", err: errors.New("invalid")}
	waiting := stepResult{waits: "measuring"}
	newCommit := stepResult{err: gitrepo.ErrRefused, heads: [2]string{"a", "b"}}
	overtaken := stepResult{waits: "soaking", pushErr: gitrepo.ErrConflict, heads: [2]string{"a", "b"}}

	for name, tc := range map[string]struct {
		steps       []stepResult
		wantSeconds []time.Duration
		wantProblem bool
	}{
		"pauses grow up to a bound":       {slices.Repeat([]stepResult{refused}, 6), []time.Duration{5, 10, 20, 40, 60, 60}, true},
		"a retry takes two steps":         {[]stepResult{refused, waiting, refused, waiting}, []time.Duration{5, 5, 10, 5}, true},
		"a step waits for its push":       {[]stepResult{hiddenPush, hiddenPush, waiting}, []time.Duration{5, 10, 5}, true},
		"a new commit starts again":       {[]stepResult{refused, refused, newCommit}, []time.Duration{5, 10, 5}, true},
		"a rollout is still supervised":   {[]stepResult{rejectedMeanwhile, rejectedMeanwhile}, []time.Duration{5, 5}, true},
		"the work is done":                {[]stepResult{refused, refused, {}}, []time.Duration{5, 10, 5}, false},
		"Git is back":                     {[]stepResult{noGit, noGit, waiting}, []time.Duration{5, 10, 5}, false},
		"another commit was pushed first": {[]stepResult{overtaken}, []time.Duration{5}, false},
	} {
		b := backoff{every: 5 * time.Second}
		now := time.Now()

		var seconds []time.Duration
		for _, step := range tc.steps {
			pause := b.next(step, now)
			now = now.Add(pause)
			seconds = append(seconds, pause/time.Second)
		}

		if !slices.Equal(seconds, tc.wantSeconds) {
			t.Errorf("%s: got pauses of %d s, want %d s", name, seconds, tc.wantSeconds)
		}
		if (b.problem != nil) != tc.wantProblem {
			t.Errorf("%s: got the problem %v, want one: %t", name, b.problem, tc.wantProblem)
		}
	}
}
