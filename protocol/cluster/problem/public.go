package problem

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// Path is where an edge's ops listener serves a Page.
	Path = "/problems"
	// ShareFor is how long an edge and a core node reuse a Page. So a response can be twice as old.
	ShareFor = 2 * time.Second

	// With these limits, the size of a Page does not depend on the number of edges.
	maxExamples    = 3    // items of one problem, which many edges may have
	maxPublicCause = 1024 // bytes

	// withheldCause replaces the cause of the kinds that are not in publicCauses.
	withheldCause = "barrage status shows the cause"
)

// publicCauses are the kinds whose causes consist of fixed texts, figures, and facts about the cluster's own
// processes, settings, certificates and word lists.
//
// The others quote what could name a user, a room or a client's address: an arbitrary error, the pattern of a policy,
// or the address of a peer. A new kind is treated like them until it is added here.
var publicCauses = []Kind{
	AcknowledgementsSlow, AddressUnreachable, AdmissionNotAnswering, CertificateExpires, ChatIsLate, ClocksDiffer,
	CoreNodeSlow, CoreOverloaded, DiskNearlyFull, EdgeOverloaded, EdgeWithoutCore, EdgesAtMaximum, EdgesDiffer, FilterRefused,
	HookNotAnswering, LostMajority, LostZone, MemoryNearlyFull, PlacementBlocked, PredictorBlind, PredictorCannotScale,
	PredictorEventsOld, PredictorHistoryNotSaved, PredictorLoadCut, PredictorPartialLoad, ProcessesMissing, PublishesRefused,
	RegionOutOfService, ReplicaMissing, SanctionsNearlyFull, ShardNearlyFull, SlowConsumers, StaffCannotSignIn, UsersCannotGetIn,
	WebhookBehind,
}

// A Page is the list of a cluster's problems for readers who are not authenticated.
type Page struct {
	Problems []Item `json:"problems"` // never nil
}

// Public returns the problems that List returns, in the same order. It keeps only a few items of each problem,
// and names no users, rooms or clients' addresses.
func Public(st *rpc.ClusterStatusResponse, now time.Time) Page {
	// Readers may disregard a drill, a past event or a process that is being replaced, so those must not displace other items.
	type group struct {
		kind        Kind
		region      string
		owner       string
		subject     string
		drill       bool
		unreachable bool
		ended       bool
	}
	counts := map[group]int{}

	page := Page{Problems: []Item{}}
	for _, item := range find(st, now, ofPublicSymptom) { // List would add the largest sender
		g := group{item.Kind, item.Region, item.owner(), item.Subject, item.Drill, item.Unreachable(), item.Ended}
		counts[g]++
		if counts[g] <= maxExamples {
			item.Cause = publicCause(item)
			page.Problems = append(page.Problems, item)
		}
	}
	return page
}

// refusalCode matches the fixed part of a refusal. The rest names a user, as in: token audience, for "shop".
var refusalCode = regexp.MustCompile(`^[a-z_ ]*`)

// ofPublicSymptom is OfSymptom without the names of those who were refused.
func ofPublicSymptom(symptom experience.Symptom, figures experience.Figures) *rpc.Problem {
	figures.Entering.Refusal = refusalCode.FindString(figures.Entering.Refusal)
	figures.Speaking.Refusal = refusalCode.FindString(figures.Speaking.Refusal)
	return OfSymptom(symptom, figures)
}

func publicCause(item Item) string {
	switch {
	case !slices.Contains(publicCauses, item.Kind):
		return withheldCause
	case len(item.Cause) > maxPublicCause:
		return strings.ToValidUTF8(item.Cause[:maxPublicCause], "") + "..."
	}
	return item.Cause
}

// Proto returns the page as a core node sends it.
func (p Page) Proto() *rpc.ProblemList {
	listed := &rpc.ProblemList{}
	for _, item := range p.Problems {
		listed.Problems = append(listed.Problems, &rpc.ListedProblem{
			Kind: string(item.Kind), Region: item.Region, Source: item.Source, Subject: item.Subject, Cause: item.Cause,
			Runbook: item.Runbook, Symptom: item.Symptom, Drill: item.Drill, Ended: item.Ended, SinceMs: item.SinceMs,
		})
	}
	return listed
}

// PageOf is the inverse of Page.Proto.
func PageOf(listed *rpc.ProblemList) Page {
	page := Page{Problems: []Item{}}
	for _, p := range listed.GetProblems() {
		page.Problems = append(page.Problems, Item{
			Kind: Kind(p.GetKind()), Region: p.GetRegion(), Source: p.GetSource(), Subject: p.GetSubject(), Cause: p.GetCause(),
			Runbook: p.GetRunbook(), Symptom: p.GetSymptom(), Drill: p.GetDrill(), Ended: p.GetEnded(), SinceMs: p.GetSinceMs(),
		})
	}
	return page
}
