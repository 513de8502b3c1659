package rooms

import "github.com/barrage-im/barrage/edge-node/activity"

// Activity returns the metrics of publishes, for the edge's live figures.
func (s *Service) Activity() activity.Sources {
	return activity.Sources{Published: s.met.published, Panics: s.met.panics, Refused: s.met.refused, Latency: s.met.publishing}
}
