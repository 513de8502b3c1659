package restore

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// TestFolderYieldsOneTimeline lets clusters share a folder. Storing, pruning, finding and planning are real. The clusters are
// lists of events, so the test knows what each backup has without looking at positions or clocks.
func TestFolderYieldsOneTimeline(t *testing.T) {
	t.Parallel()
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := &folderModel{
				t: t, random: rand.New(rand.NewPCG(seed, 0)), folder: t.TempDir(), backups: map[string]modelBackup{},
				oldRecords: seed%4 == 0,
			}
			m.living = []*modelCluster{{id: "FIRST"}}
			m.backUp(m.living[0], backup.All)

			for range 30 {
				m.step()
				m.checkFolder()
			}
		})
	}
}

const modelKeep = 2

type modelCluster struct {
	id          string
	renewedFrom []string
	clockError  time.Duration
	control     Part
	settings    []int // the steps whose changes it has
	messages    []int
}

type modelBackup struct {
	modelCluster
	content backup.Content
	step    int
}

type folderModel struct {
	t          *testing.T
	random     *rand.Rand
	folder     string
	oldRecords bool // restores are recorded as by version 0.4.0

	now     int // counts the steps
	living  []*modelCluster
	backups map[string]modelBackup // by path
	kept    []string               // the paths that must exist, the oldest first
}

func (m *folderModel) step() {
	m.now++
	cluster := m.living[m.random.IntN(len(m.living))]
	control := &cluster.control

	switch m.random.IntN(12) {
	case 0, 1, 2:
		m.backUp(cluster, backup.All)
	case 3, 4, 5:
		m.backUp(cluster, backup.Settings)
	case 6:
		control.erasures = append(slices.Clip(control.erasures), &rpc.Erasure{User: fmt.Sprint("user", m.now)})
	case 7, 8:
		control.deletions.Records = append(slices.Clip(control.deletions.Records), &rpc.RoomDeletion{Room: fmt.Sprint("room", m.now)})
	case 9: // a rehearsal
		m.living = append(m.living, m.restore(m.checkFolder()))
	case 10: // the cluster is lost, or it was a restore that is abandoned and repeated
		*cluster = *m.restore(m.checkFolder())
	case 11: // a mistake is undone
		*cluster = *m.restore([]*Plan{m.planOlderFiles()})
	}
}

func (m *folderModel) backUp(cluster *modelCluster, content backup.Content) {
	cluster.settings = append(slices.Clip(cluster.settings), m.now)
	cluster.messages = append(slices.Clip(cluster.messages), m.now)
	cluster.control.Index++
	cluster.control.Time = time.Unix(1e9, 5e8).Add(time.Duration(m.now)*time.Hour + cluster.clockError).UTC()

	header := backup.Header{Cluster: cluster.id, RenewedFrom: cluster.renewedFrom, Content: content, Time: cluster.control.Time}
	target := location.Target{Name: m.folder, Keep: modelKeep, Progress: func() {}}
	path, err := target.Store(m.t.Context(), header, func(io.Writer) error { return nil })
	if err != nil {
		m.t.Fatal(err)
	}
	m.backups[path] = modelBackup{modelCluster: *cluster, content: content, step: m.now}
	m.kept = append(m.kept, path)

	if series := m.series(cluster.id, content); len(series) > modelKeep {
		m.kept = slices.DeleteFunc(m.kept, func(path string) bool { return path == series[0] })
	}
	for path := range m.backups {
		_, err := os.Stat(path)
		if got, want := err == nil, slices.Contains(m.kept, path); got != want {
			m.t.Fatalf("after a backup of %s, %s exists: %t, want %t", cluster.id, path, got, want)
		}
	}
}

func (m *folderModel) series(cluster string, content backup.Content) []string {
	return slices.DeleteFunc(slices.Clone(m.kept), func(path string) bool {
		return m.backups[path].id != cluster || m.backups[path].content != content
	})
}

// restore carries out one of the plans, on a machine whose clock may be wrong by days.
func (m *folderModel) restore(plans []*Plan) *modelCluster {
	p := plans[m.random.IntN(len(plans))]
	settings, history := m.chosen(p)
	cluster := &modelCluster{
		id: fmt.Sprint("C", m.now), renewedFrom: p.clusters, clockError: time.Duration(m.random.IntN(200)-100) * time.Hour,
		control: settings.control, settings: settings.settings, messages: history.messages,
	}

	// The old form cannot say that messages were left out.
	record := p.origin(cluster.id).String()
	if m.oldRecords && settings.step == history.step && history.id != "" {
		record = fmt.Sprintf("cluster %s from the data of cluster %s at %s", cluster.id, settings.id, settings.control.Time.Format(time.RFC3339))
	}
	cluster.control.restores = append(slices.Clip(cluster.control.restores), record)
	cluster.control.Index = m.random.Uint64N(100)
	return cluster
}

func (m *folderModel) chosen(p *Plan) (settings, history modelBackup) {
	return m.backups[p.Shards[1].Settings], m.backups[p.Shards[1].History]
}

func (m *folderModel) plan(names ...string) (*Plan, error) {
	var sources []*Source
	for _, name := range names {
		found, err := location.Find(m.t.Context(), name, nil, "", nil)
		if err != nil {
			m.t.Fatal(err)
		}
		for _, file := range found.Files {
			sources = append(sources, m.backups[file.Name].source(file))
		}
	}
	return NewPlan(m.t.Context(), sources, nil, time.Now())
}

func (b modelBackup) source(file location.File) *Source {
	s := &Source{Name: file.Name, listed: file.Listed, Cluster: b.id, RenewedFrom: b.renewedFrom, Content: b.content}
	for id := range uint32(3) {
		part := b.control
		part.ID = id
		part.source = s
		s.Shards = append(s.Shards, &part)
	}
	s.Shards[0].state = controlWith(b.id, nil)
	return s
}

func (m *folderModel) planOlderFiles() *Plan {
	names := []string{m.kept[m.random.IntN(len(m.kept))]}
	if m.random.IntN(2) == 0 {
		names = append(names, m.series(m.backups[names[0]].id, backup.Settings)...)
	}

	p, err := m.plan(names...)
	if err != nil {
		m.t.Fatalf("backups of one cluster are refused: %v", err)
	}
	return p
}

// checkFolder checks a restore from the folder. It returns the plan, or those that the refusal offers.
func (m *folderModel) checkFolder() []*Plan {
	p, err := m.plan(m.folder)
	if _, forked := errors.AsType[*ForkError](err); forked {
		return m.checkRefusal(err.Error())
	}
	if err != nil {
		m.t.Fatal(err)
	}

	if path := m.hiddenBy(p); path != "" {
		m.t.Fatalf("step %d: the restore from %s silently lacks data of %s", m.now, p.Shards[1].Settings, path)
	}
	m.checkPlan(p)
	return []*Plan{p}
}

// hiddenBy returns a backup whose newest data the plan lacks, or "".
func (m *folderModel) hiddenBy(p *Plan) string {
	settings, history := m.chosen(p)
	for _, path := range m.kept {
		b := m.backups[path]
		if !slices.Contains(settings.settings, b.step) || b.content == backup.All && !slices.Contains(history.messages, b.step) {
			return path
		}
	}
	return ""
}

// checkRefusal types what the refusal suggests.
func (m *folderModel) checkRefusal(text string) (plans []*Plan) {
	offered := map[string]bool{}
	for line := range strings.Lines(text) {
		argument, ok := strings.CutPrefix(strings.TrimSpace(line), "--from ")
		if !ok {
			continue
		}

		p, err := m.plan(strings.Split(strings.Trim(argument, "'"), ",")...)
		if err != nil {
			m.t.Fatalf("the suggestion %s is refused: %v", argument, err)
		}
		if m.hiddenBy(p) == "" {
			m.t.Fatalf("%s has everything, so there is nothing to choose:\n%s", argument, text)
		}
		m.checkPlan(p)
		offered[p.clusters.last()] = true
		plans = append(plans, p)
	}

	for _, b := range m.backups {
		if !offered[b.id] {
			m.t.Fatalf("cluster %s is not offered:\n%s", b.id, text)
		}
	}
	return plans
}

// checkPlan checks that a plan has the newest state of its cluster, and only that cluster's removals.
func (m *folderModel) checkPlan(p *Plan) {
	settings, history := m.chosen(p)
	for path, b := range m.backups {
		if b.id == settings.id && (b.step > settings.step || b.content == backup.All && b.step > history.step) {
			m.t.Fatalf("%s is newer than the plan %+v", path, p.Shards[1])
		}
	}
	if history.id != "" && !slices.Contains(settings.settings, history.step) {
		m.t.Fatalf("the plan mixes two timelines: %+v", p.Shards[1])
	}

	want := &Removals{Erasures: settings.control.erasures, Deletions: settings.control.deletions.Records}
	m.compareRemovals("applies", p.Recorded, want)

	if history.id != "" {
		want.Erasures = want.Erasures[len(history.control.erasures):]
		want.Deletions = want.Deletions[len(history.control.deletions.Records):]
		m.compareRemovals("lists", p.Repeats, want)
	}
}

func (m *folderModel) compareRemovals(verb string, got, want *Removals) {
	if !slices.Equal(got.Erasures, want.Erasures) {
		m.t.Fatalf("the plan %s the erasures %v, want %v", verb, got.Erasures, want.Erasures)
	}
	if !slices.Equal(got.Deletions, want.Deletions) {
		m.t.Fatalf("the plan %s the deletions %v, want %v", verb, got.Deletions, want.Deletions)
	}
}
