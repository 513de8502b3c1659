package spec

import "slices"

// WithCapacityOf returns a copy of f that has the announced events of other, and its bounds for the
// edges of the clusters that both have.
func (f *Fleet) WithCapacityOf(other *Fleet) *Fleet {
	out := *f
	out.Predictor.Events = other.Predictor.Events

	out.Regions = slices.Clone(f.Regions)
	for i := range out.Regions {
		out.Regions[i].Clusters = slices.Clone(out.Regions[i].Clusters)
	}
	for _, c := range out.Clusters() {
		if _, source := other.Cluster(c.Name); source != nil {
			c.Min = source.Min
			c.Max = source.Max
		}
	}
	return &out
}

// LowersBoundsOf reports whether a cluster has a lower min or max in f than in other.
func (f *Fleet) LowersBoundsOf(other *Fleet) bool {
	return slices.ContainsFunc(f.Clusters(), func(c *Cluster) bool {
		_, before := other.Cluster(c.Name)
		return before != nil && (c.Min < before.Min || c.Max < before.Max)
	})
}
