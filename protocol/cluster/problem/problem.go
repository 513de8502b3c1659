// Package problem computes the list of everything in a cluster that needs an operator. "barrage status", the admin API
// and the console show it. Its only input is the status of the core nodes, which needs no quorum.
//
// What only one process can know is found by package watch, and reaches that status through Activity.ReportProblems.
package problem

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/cluster/headroom"
	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// ReportEvery is the time between two reports of a process.
	ReportEvery = 5 * time.Second
	// ReportStale is the age at which a report no longer counts.
	ReportStale = 3 * ReportEvery
	// FederationSource begins the source in the report of a federation process.
	FederationSource = "federation "

	// maxOutOfService is how long a region may be out of service before it counts as forgotten.
	maxOutOfService = 24 * time.Hour
)

// An Item is one problem in the list.
type Item struct {
	Kind    Kind   `json:"kind" doc:"the name of its runbook"`
	Region  string `json:"region,omitempty" doc:"absent: it affects the whole cluster"`
	Source  string `json:"source,omitempty" doc:"the process that has it"`
	Subject string `json:"subject,omitempty" doc:"what it is about, such as a webhook or a word list; absent: the source as a whole, or unknown"`
	Cause   string `json:"cause"`
	Runbook string `json:"runbook" doc:"URL of the page that says what to do"`
	Symptom bool   `json:"symptom,omitempty" doc:"it is what users experience, and the other problems may explain it"`
	Drill   bool   `json:"drill,omitempty" doc:"a running drill causes it"`
	Ended   bool   `json:"ended,omitempty" doc:"it was a single event, and stays in the list for a while"`
	SinceMs int64  `json:"since_ms,omitempty" doc:"when its cause began, which may be long before it was listed; absent: unknown"`
}

// String returns the source and the cause.
func (e Item) String() string {
	if e.Source == "" {
		return e.Cause
	}
	return e.Source + ": " + e.Cause
}

// owner is the Source without what changes while the problem stays. Public keeps examples for each owner, so that
// many edges with one problem do not displace a core node's.
func (e Item) owner() string {
	role, _, _ := strings.Cut(e.Source, " ")
	switch {
	case role == "edge", role == "federation": // their pods get new names
		return role
	case e.Kind == CoreOverloaded: // it moves with the leaders
		return ""
	}
	return e.Source
}

// Unreachable reports whether the item only says that a core node or an edge does not respond.
func (e Item) Unreachable() bool { return e.Kind == ReplicaMissing || e.Cause == silentEdge }

const silentEdge = "it does not report to any core node that can be reached"

// A Summary is the condition of a cluster.
type Summary struct {
	Service  []experience.RegionService `json:"service" doc:"what users experience in each region"`
	Cluster  string                     `json:"cluster"`
	Survives string                     `json:"survives" doc:"which further loss the cluster survives now, for people"`
	Problems []Item                     `json:"problems" doc:"symptoms first, then causes in the whole cluster, then by region and source"`
	Drill    *CurrentDrill              `json:"drill,omitempty" doc:"absent: none is running or has just been aborted"`
	Changes  []string                   `json:"changes,omitempty" doc:"differences between edges that a rolling change can explain; they become problems if they last"`
}

// Summarize evaluates the status of a cluster.
func Summarize(st *rpc.ClusterStatusResponse, now time.Time) Summary {
	all := survey.WithRelayed(st)
	return Summary{
		Service: experience.OfRegions(all), Cluster: st.GetState().GetCluster(), Survives: Survives(st), Problems: List(st, now),
		Drill: currentDrill(st, now), Changes: changes(all),
	}
}

// Healthy reports whether the service of every region is known, and nothing needs an operator.
func (s Summary) Healthy() bool {
	isUnknown := func(region experience.RegionService) bool { return region.State == experience.Unknown }
	return len(s.Problems) == 0 && len(s.Service) > 0 && !slices.ContainsFunc(s.Service, isUnknown)
}

// List returns the problems of a cluster: first the symptoms, and then their possible causes. The result is never nil.
func List(st *rpc.ClusterStatusResponse, now time.Time) []Item {
	all := find(st, now, OfSymptom)
	all.explainOverload(survey.WithRelayed(st))
	return all
}

// find returns the problems in the order of List.
func find(st *rpc.ClusterStatusResponse, now time.Time, describe symptomDescriber) list {
	l := list{}
	drill := runningDrill(st)
	badLinks := survey.BadLinks(st)
	l.addLinks(badLinks, drill)

	st = survey.WithRelayed(st)
	l.addNodes(st, badLinks)
	l.blameSlowNodes(st)
	l.confirmAddresses(st)
	l.confirmMissingSecrets(st)
	if st.GetState().GetCluster() != "" {
		l.excuseFollowers(st)
		l.blameBadLinks(st, badLinks)
		l.addShards(st, badLinks)
		if len(badLinks) == 0 { // otherwise they are the likely cause
			l.addVotersNotFollowing(st)
		}
		l.addEdges(st)
		l.addAccessSettings(st)
		l.addMachines(st.GetState())
		if drill == nil { // otherwise it may have disconnected the edges
			l.addRegionsWithoutEdges(st)
		}
		l.addFederation(st, now)
		l.addGoneWebhooks(st.GetState())
		l.addSanctions(st.GetState(), now)
	}

	for _, r := range st.GetState().GetRegions() {
		since := time.UnixMilli(r.GetSinceMs())
		hasEdges := slices.ContainsFunc(st.GetState().GetEdges(), func(e *rpc.Edge) bool { return e.GetRegion() == r.GetName() })
		if hasEdges && r.GetState() != rpc.RegionActive && now.Sub(since) > maxOutOfService {
			forgotten := RegionOutOfService.Because("region %s has been %s since %s", r.GetName(), r.GetState(), since.UTC().Format(time.RFC3339))
			forgotten.SinceMs = r.GetSinceMs()
			l.add(r.GetName(), "", forgotten)
		}
	}

	l.explainByDrill(drill, st.GetNodes())
	l.detachFromRegions()

	slices.SortFunc(l, func(a, b Item) int {
		return cmp.Or(
			cmp.Compare(a.Region, b.Region), cmp.Compare(a.Source, b.Source), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Cause, b.Cause),
			cmp.Compare(a.SinceMs, b.SinceMs),
		)
	})

	// Several nodes may have the same report, or may have found the same problem at different times. The earliest time
	// stays, unless a node does not know its own. A process of an older release names no subject.
	causes := slices.CompactFunc(l, func(a, b Item) bool {
		a.SinceMs = b.SinceMs
		a.Subject = b.Subject
		return a == b
	})
	return slices.Insert(causes, 0, symptoms(experience.OfRegions(st), describe)...)
}

type list []Item

func (l *list) add(region, source string, problems ...*rpc.Problem) {
	for _, p := range problems {
		kind := Kind(p.GetKind())
		*l = append(*l, Item{
			Kind: kind, Region: region, Source: source, Subject: p.GetSubject(), Cause: p.GetCause(), Runbook: kind.Runbook(),
			Ended: p.GetEnded(), SinceMs: p.GetSinceMs(),
		})
	}
}

// detachFromRegions marks the problems that are not the fault of the region that reports them.
func (l list) detachFromRegions() {
	for i, item := range l {
		switch {
		case item.Kind == BackupsStopped, // each core machine finds this
			item.isWebhookBacklog(): // the processes of all regions take turns to retry
			l[i].Region = ""
			l[i].Source = ""
		case item.Kind == CoreOverloaded: // it moves with the leaders
			l[i].Region = ""
		}
	}
}

func (l *list) addNodes(st *rpc.ClusterStatusResponse, badLinks survey.Links) {
	for _, n := range st.GetState().GetNodes() {
		// Both ends of a bad link run.
		if !n.GetRemoved() && survey.Node(st.GetNodes(), n.GetId()) == nil && !badLinks.EndAt(n.GetId()) {
			l.add(n.GetRegion(), "core node "+n.GetId(), ReplicaMissing.Because("it cannot be reached at %s", n.GetAddress()))
		}
	}

	for _, n := range st.GetNodes() {
		region := n.GetNode().GetRegion()
		source := "core node " + n.GetNode().GetId()
		if n.GetKnownProblems() == nil { // an older node has only a text
			if text := survey.Problems(n); text != "" {
				l.add(region, source, ProcessDown.Because("%s", text))
			}
			continue
		}

		for kind, cause := range map[Kind]string{DiskSlow: survey.SlowWrite(n), ClocksDiffer: survey.WrongClock(n)} {
			if cause != "" {
				l.add(region, source, kind.Because("%s", cause))
			}
		}

		for _, p := range n.GetKnownProblems().GetOwn() {
			if slices.Contains([]Kind{BackupTooOld, BackupsForked, PlacementBlocked, ShardNearlyFull}, Kind(p.GetKind())) { // not the fault of this node
				l.add("", "", p)
			} else {
				l.add(region, source, p)
			}
		}
		for _, r := range n.GetKnownProblems().GetReports() {
			l.add(r.GetRegion(), r.GetSource(), r.GetProblems()...)
		}
	}
}

func (l *list) addShards(st *rpc.ClusterStatusResponse, badLinks survey.Links) {
	working, lost := splitByQuorum(st)
	for _, s := range working {
		if s.GetLeader() == "" {
			shard := "shard " + survey.ShardName(s.GetShard())
			l.add("", "", CoreHasNoLeader.About(shard, "%s has no leader, so it accepts no writes", shard))
		}
	}

	// These runbooks lead to a recovery, which must not start while the voters run.
	lost = slices.DeleteFunc(lost, func(s *rpc.ShardStatus) bool { return badLinks.HideQuorum(s, st.GetNodes()) })
	if len(lost) == 0 {
		return
	}

	// While control works, single shards can be recovered, and the cluster needs no restore.
	kind := LostMajority
	if slices.ContainsFunc(working, isControl) {
		kind = LostZone
	}
	l.add("", "", kind.Because("too few voters can be reached, so these shards accept no writes: %s", shardNames(lost)))
}

// addVotersNotFollowing reports the voters that their leader does not count on, unless a problem of either node explains it.
// Such a voter may see nothing wrong itself.
func (l *list) addVotersNotFollowing(st *rpc.ClusterStatusResponse) {
	hasProblem := func(id string) bool {
		return slices.ContainsFunc(*l, func(item Item) bool { return item.Source == CoreNodeSource+id })
	}

	for _, shard := range rpc.AllShards(st.GetState(), st.GetNodes()) {
		for _, id := range shard.GetNotFollowing() {
			node := survey.Node(st.GetNodes(), id)
			if node != nil && !hasProblem(id) && !hasProblem(shard.GetLeader()) {
				l.add(node.GetNode().GetRegion(), CoreNodeSource+id, ReplicaBehind.Because(
					"it responds, but does not follow %s, the leader of shard %s, so it does not count as a voter", shard.GetLeader(), survey.ShardName(shard.GetShard())))
			}
		}
	}
}

func (l *list) addEdges(st *rpc.ClusterStatusResponse) {
	if len(st.GetState().GetEdges()) == 0 {
		l.add("", "", ProcessesMissing.About("edges", "no edge is attached to core, so no client can chat"))
	}

	silent := headroom.SilentEdges(st.GetState(), st.GetNodes())
	for _, e := range st.GetState().GetEdges() {
		source := "edge " + e.GetName()
		if slices.Contains(silent, e.GetIncarnation()) {
			l.add(e.GetRegion(), source, EdgeWithoutCore.Because(silentEdge))
		}

		for _, f := range e.GetFilters() {
			if f.GetProblem() == "" {
				continue
			}
			effect := "so it does not filter these words at all"
			if f.GetVersion() > 0 {
				effect = fmt.Sprintf("so it still uses version %d", f.GetVersion())
			}
			l.add(e.GetRegion(), source, FilterRefused.About("word list "+f.GetName(), "it cannot load the word list %s, %s: %s", f.GetName(), effect, f.GetProblem()))
		}
	}
}

// addMachines reports the machines of "barrage serve" that have used a join token, but do not work in the cluster.
func (l *list) addMachines(state *rpc.ControlState) {
	for _, m := range state.GetMachines() {
		if rpc.MachineJoining(state.GetNodes(), m) {
			l.add("", "core node "+m.GetName(), ProcessesMissing.Because("it has not finished joining; check its core.advertise and its firewall, or run barrage serve remove %s", m.GetName()))
		}

		if !m.GetCore() && m.GetRemovedMs() == 0 && !slices.ContainsFunc(state.GetEdges(), func(e *rpc.Edge) bool { return e.GetName() == m.GetName() }) {
			l.add("", "edge "+m.GetName(), ProcessesMissing.Because("it is not attached to core; start it, or run barrage serve remove %s", m.GetName()))
		}
	}
}

// addRegionsWithoutEdges reports the regions that should have an edge, but have none.
func (l *list) addRegionsWithoutEdges(st *rpc.ClusterStatusResponse) {
	// The edges may be working with a core node that cannot be reached, or may already be listed.
	if slices.ContainsFunc(*l, func(item Item) bool { return item.Kind == ReplicaMissing || item.Kind == ProcessesMissing }) {
		return
	}

	for _, region := range experience.OfRegions(st) {
		if region.State == experience.Unknown && len(region.Edges) == 0 {
			l.add(region.Region, "", ProcessesMissing.Because("no edge in %s is attached to core, so no client can chat there", region.Region))
		}
	}
}

// addFederation reports webhooks that nothing delivers. Without webhooks, a cluster needs no federation process.
func (l *list) addFederation(st *rpc.ClusterStatusResponse, now time.Time) {
	// A missing report proves something only on a node that has been up long enough to receive one.
	upLongEnough := false
	for _, n := range st.GetNodes() {
		known := n.GetKnownProblems()
		// Stop if a federation process reports, or if a node is too old to tell.
		if known == nil || slices.ContainsFunc(known.GetReports(), func(r *rpc.ProblemReport) bool { return strings.HasPrefix(r.GetSource(), FederationSource) }) {
			return
		}
		upLongEnough = upLongEnough || now.Sub(time.UnixMilli(n.GetStartedMs())) > ReportStale
	}

	if upLongEnough && len(st.GetState().GetWebhooks().GetWebhooks()) > 0 {
		l.add("", "", ProcessesMissing.About("federation", "webhooks need a federation process, but none reports: it is down, or not upgraded yet"))
	}
}
