package problem

import (
	"fmt"
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A symptomDescriber is OfSymptom, or a variant that says less.
type symptomDescriber func(experience.Symptom, experience.Figures) *rpc.Problem

// symptoms returns one item for each symptom in each region.
func symptoms(regions []experience.RegionService, describe symptomDescriber) (items list) {
	for _, region := range regions {
		for _, symptom := range region.Symptoms {
			var affected []experience.EdgeService
			var figures experience.Figures
			for _, edge := range region.Edges {
				if slices.Contains(edge.Symptoms, symptom) {
					affected = append(affected, edge)
					figures.Add(edge.Figures)
				}
			}

			where := "in " + region.Region
			if len(affected) < len(region.Edges) {
				where += fmt.Sprintf(", on %d of %d edges (such as %s)", len(affected), len(region.Edges), affected[0].Name)
			}

			found := describe(experience.Symptom(symptom), figures)
			found.Cause = where + ", " + found.Cause
			items.add(region.Region, "", found)
			items[len(items)-1].Symptom = true
		}
	}
	return items
}

// OfSymptom returns the problem that describes a symptom.
func OfSymptom(symptom experience.Symptom, figures experience.Figures) *rpc.Problem {
	switch symptom {
	case experience.LockedOut:
		return UsersCannotGetIn.Because("%s", describeRefusals("users are locked out", figures.Entering))
	case experience.Unheard:
		return PublishesRefused.Because("%s", describeRefusals("users' messages are refused", figures.Speaking))
	case experience.TurnedAway:
		if figures.Shed == 0 { // people count as failed for longer than their attempts do
			return UsersCannotGetIn.Because("%s", describeRefusals("arrivals are turned away", figures.Entering))
		}
		return UsersCannotGetIn.Because("arrivals are turned away: %d attempts were shed, and %d connected", figures.Shed, figures.Entered)
	case experience.Failing:
		if figures.Failed == 0 {
			return PublishesRefused.Because("%s", describeRefusals("messages have failed through no fault of their senders", figures.Speaking))
		}
		return PublishesRefused.Because("%d of %d messages failed through no fault of their senders", figures.Failed, figures.Failed+figures.Accepted)
	case experience.Slow:
		return AcknowledgementsSlow.Because("senders wait about %s for acknowledgements", time.Duration(figures.AckMS)*time.Millisecond)
	case experience.Late:
		return ChatIsLate.Because("chat arrives about %s late", time.Duration(figures.AgeMS)*time.Millisecond)
	case experience.Stalled:
		return ChatIsLate.Because("chat has stopped in some or all rooms")
	}
	return ProcessDown.Because("edges report %q, which only a newer version can explain", symptom)
}

func describeRefusals(summary string, people experience.Turnout) string {
	switch {
	case people.Refusal == "": // edges of 0.5.0 count no people
		return summary
	case people.Failed < experience.MinPeople: // only a back end raises the symptom by itself
		return fmt.Sprintf("the server API keeps refusing a back end (reason: %s)", people.Refusal)
	}
	return fmt.Sprintf("%s: %d of the %d who tried have not succeeded (reason: %s)", summary, people.Failed, people.Tried, people.Refusal)
}
