package rollout

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// The keys of Trailers.
const (
	trailerRollout  = "Fleet-Rollout"
	trailerTitle    = "Fleet-Title"
	trailerVersion  = "Fleet-Version"
	trailerWave     = "Fleet-Wave"
	trailerClusters = "Fleet-Clusters"
	trailerEnd      = "Fleet-End"
	trailerCause    = "Fleet-Cause"
	trailerLevel    = "Fleet-Level-Before"
	trailerNewLevel = "Fleet-Level-After"
	trailerReshape  = "Fleet-Reshape"
	trailerBefore   = "Fleet-Before"
	trailerFailing  = "Fleet-Failing-Before"
	trailerSkipped  = "Fleet-Skipped-Waves"
	trailerReverted = "Fleet-Image-Reverted"
	trailerRetried  = "Fleet-Retried"
	trailerByHand   = "Fleet-By-Hand"
	trailerCapacity = "Fleet-Capacity"
)

// Values of Trailers.End. Releases up to 0.3.0 treat every value except done as reverted.
const (
	endDone      = "done"
	endReverting = "reverting" // some core nodes still have to go back
	endRestored  = "restored"  // all files are as before
	endReverted  = "reverted"  // the clusters run them
)

// Values of Trailers.Cause.
const (
	causeFailed    = "failed"
	causeWithdrawn = "withdrawn"
	causeUnproven  = "unproven" // releases up to 0.5.0 read it as failed
	causeRetried   = "retried"  // for those releases, it is written as withdrawn, with Trailers.Retried
)

// Values of Trailers.Capacity.
const (
	capacityOnly = "only" // the commit's fleet file asks for nothing else, so it is the one that runs
	capacityPart = "part" // the rest of the fleet file is not rolled out by this commit
)

// Trailers end the message of a rollout's commit. They are the only record of a rollout.
type Trailers struct {
	Rollout        string // empty: the commit belongs to no rollout
	Title, Version string
	Wave, Waves    int      // of those that are not skipped; Wave counts from 0, and 0 begins a record
	Skipped        []int    // Record.Skipped
	Clusters       []string // if the commit moves only a part of the wave
	End            string   // set instead of a wave
	Cause          string   // with End, unless the version is healthy
	Level          int      // Record.Level; set for the first wave
	LevelAfter     int      // Record.LevelAfter; set for the last commit of a healthy rollout
	Reshapes       bool     // Record.Reshapes
	Before         string   // Moved.Before
	FailingBefore  []string // Moved.FailingBefore
	ImageReverted  bool     // Record.ImageReverted; set for the first commit of a rollback
	Retried        bool     // Record.Retried; set for the first commit of a rollback
	ByHand         bool     // Record.ByHand; set for the first commit of a rollback

	Capacity string // set instead of all the others, for a commit that raises the capacity
}

func (t Trailers) rollsBack() bool { return t.End != "" && t.End != endDone }

func (t Trailers) text() string {
	if t.Capacity != "" {
		return trailerCapacity + ": " + t.Capacity
	}

	var skipped []string
	for _, wave := range t.Skipped {
		skipped = append(skipped, strconv.Itoa(wave+1))
	}

	var lines []string
	add := func(when bool, key, value string) {
		if when && t.Rollout != "" {
			lines = append(lines, key+": "+strings.Join(strings.Fields(value), " "))
		}
	}

	add(true, trailerRollout, t.Rollout)
	add(true, trailerTitle, t.Title)
	add(true, trailerVersion, t.Version)
	add(t.End == "", trailerWave, fmt.Sprintf("%d/%d", t.Wave+1, t.Waves))
	add(len(skipped) > 0, trailerSkipped, strings.Join(skipped, " "))
	add(len(t.Clusters) > 0, trailerClusters, strings.Join(t.Clusters, " "))
	add(t.End != "", trailerEnd, t.End)
	add(t.Cause != "", trailerCause, t.Cause)
	add(t.Before != "", trailerBefore, t.Before)
	add(len(t.FailingBefore) > 0, trailerFailing, strings.Join(t.FailingBefore, " "))
	add(t.ImageReverted, trailerReverted, "true")
	add(t.Retried, trailerRetried, "true")
	add(t.ByHand, trailerByHand, "true")
	add(t.Reshapes, trailerReshape, "true")
	add(t.Level > 0, trailerLevel, strconv.Itoa(t.Level))
	add(t.LevelAfter > 0, trailerNewLevel, strconv.Itoa(t.LevelAfter))
	return strings.Join(lines, "\n")
}

// parseMessage returns the trailers of a commit, and the text between them and the subject.
// A message looks like this:
//
//	fleet: 1.5.0 for wave 1 of 3 (eu-1)
//
//	Fleet-Rollout: 20260102T030405Z-0f5a3b1c2d4e
//	Fleet-Title: 1.5.0
//	Fleet-Version: sha256:0f5a3b1c2d4e...
//	Fleet-Wave: 1/3
func parseMessage(message string) (t Trailers, body string, err error) {
	paragraphs := strings.Split(strings.TrimSpace(message), "\n\n")
	last := len(paragraphs) - 1
	values := map[string]string{}
	for line := range strings.Lines(paragraphs[last]) {
		key, value, _ := strings.Cut(line, ":")
		values[key] = strings.TrimSpace(value)
	}
	if last == 0 {
		return t, "", nil
	}
	if values[trailerRollout] == "" {
		return Trailers{Capacity: values[trailerCapacity]}, "", nil
	}

	t = Trailers{
		Rollout:  values[trailerRollout],
		Title:    values[trailerTitle],
		Version:  values[trailerVersion],
		Clusters: strings.Fields(values[trailerClusters]),
		End:      values[trailerEnd],
		Cause:    values[trailerCause],
		Before:   values[trailerBefore],
		Reshapes: values[trailerReshape] != "",

		FailingBefore: strings.Fields(values[trailerFailing]),
		ImageReverted: values[trailerReverted] != "",
		Retried:       values[trailerRetried] != "",
		ByHand:        values[trailerByHand] != "",
	}

	if wave := values[trailerWave]; t.End == "" {
		if _, err := fmt.Sscanf(wave, "%d/%d", &t.Wave, &t.Waves); err != nil || t.Wave < 1 || t.Wave > t.Waves {
			return t, "", fmt.Errorf("wave %q: want a value such as 1/3", wave)
		}
		t.Wave--
	}

	for field := range strings.FieldsSeq(values[trailerSkipped]) {
		wave, err := strconv.Atoi(field)
		if err != nil || wave < 1 {
			return t, "", fmt.Errorf("skipped waves %q: want numbers such as 1 2", values[trailerSkipped])
		}
		t.Skipped = append(t.Skipped, wave-1)
	}

	for key, level := range map[string]*int{trailerLevel: &t.Level, trailerNewLevel: &t.LevelAfter} {
		if *level, err = strconv.Atoi(cmp.Or(values[key], "0")); err != nil {
			return t, "", fmt.Errorf("level %q: want a number", values[key])
		}
	}
	return t, strings.Join(paragraphs[1:last], "\n\n"), nil
}
