package lease

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	coordination "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// loadAnnotation has the leader's name and load. A leader of an older version does not update the
	// annotation, so the load is used only if the name is that of the current holder.
	loadAnnotation = "barrage.im/load"
	// minRetention is how long a shared load applies. It is longer than the 15 s between an HPA's decisions, so the HPA
	// sees a load at least once after edges were added for it.
	minRetention = 20 * time.Second
	// settleAfter is the number of renewals after which every follower has read the Lease.
	settleAfter = 3
)

// A SharedLoad passes the leader's load to the followers, so that an autoscaler gets at least that load from every
// predictor. It is safe for concurrent use.
type SharedLoad struct {
	ownLoad   func() float64
	retention time.Duration

	mu     sync.Mutex
	recent []renewal // the oldest first
}

type renewal struct {
	at   time.Time
	load float64
}

// Share writes the result of own to the Lease while this predictor leads. Call it before Run.
func (e *Elector) Share(own func() float64) *SharedLoad {
	e.shared = &SharedLoad{ownLoad: own, retention: max(minRetention, e.cfg.Duration)}
	return e.shared
}

// Floor returns the least load that this predictor must publish.
func (s *SharedLoad) Floor() float64 { return slices.Max(append(s.loads(), 0)) }

// Settled returns a load that all predictors publish by now.
func (s *SharedLoad) Settled() float64 {
	loads := s.loads()
	if len(loads) < settleAfter {
		return 0
	}
	return slices.Min(loads[len(loads)-settleAfter:])
}

func (s *SharedLoad) loads() (loads []float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.recent {
		if !s.expired(r) {
			loads = append(loads, r.load)
		}
	}
	return loads
}

func (s *SharedLoad) expired(r renewal) bool { return time.Since(r.at) >= s.retention }

// annotate adds the load to a Lease that is about to be written. If s is nil, which means that this predictor
// shares no load, it only removes the old annotation.
func (s *SharedLoad) annotate(lease *coordination.Lease) {
	delete(lease.Annotations, loadAnnotation)
	if s != nil {
		metav1.SetMetaDataAnnotation(&lease.ObjectMeta, loadAnnotation, value(lease.Spec.HolderIdentity)+" "+strconv.FormatFloat(s.ownLoad(), 'f', -1, 64))
	}
}

// observe records the load of a Lease that is stored.
// The annotation looks like "predictor-0 1500".
func (s *SharedLoad) observe(lease *coordination.Lease) {
	text, ok := strings.CutPrefix(lease.Annotations[loadAnnotation], value(lease.Spec.HolderIdentity)+" ")
	load, err := strconv.ParseFloat(text, 64)
	if s == nil || !ok || err != nil || math.IsNaN(load) || math.IsInf(load, 0) {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.recent = append(slices.DeleteFunc(s.recent, s.expired), renewal{time.Now(), load})
}
