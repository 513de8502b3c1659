package rpc

// The loss that an acknowledged message survives.
const (
	SurviveRegion = "region"
	SurviveZone   = "zone"
)

// Survives returns what a shard survives, given the region of each of its voters. It survives the loss of a region only
// if a majority remains without any one of them. A voter whose region is unknown, "", may be in the lost one.
func Survives(regions []string) string {
	voters, most := map[string]int{}, 0
	for _, region := range regions {
		if voters[region]++; region != "" {
			most = max(most, voters[region])
		}
	}
	if len(regions)-most-voters[""] > len(regions)/2 {
		return SurviveRegion
	}
	return SurviveZone
}
