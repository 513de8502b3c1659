package rpc

import "slices"

// The loss that an acknowledged message survives.
const (
	SurviveRegion = "region"
	SurviveZone   = "zone"

	// SurviveNothing is never sent as such: see package survival.
	SurviveNothing = "nothing"
)

// Survives returns what a shard survives, given the region of each of its voters. It survives the loss of a region only
// if a quorum remains without any one of them. A voter whose region is unknown, "", may be in the lost one.
func Survives(regions []string) string {
	votersByRegion, mostInOneRegion := map[string]int{}, 0
	for _, region := range regions {
		votersByRegion[region]++
		if region != "" {
			mostInOneRegion = max(mostInOneRegion, votersByRegion[region])
		}
	}
	if len(regions)-mostInOneRegion-votersByRegion[""] > len(regions)/2 {
		return SurviveRegion
	}
	return SurviveZone
}

// SurvivesWith corrects a result of Survives: one or two voters have no quorum after any loss. With 0
// voters their number is unknown.
func SurvivesWith(survive string, voters int) string {
	if voters == 1 || voters == 2 {
		return SurviveNothing
	}
	return survive
}

// VotersSurvive tells operators which loss a shard with these voters survives. It returns "" if no voters are known.
func VotersSurvive(state *ControlState, voters []string) string {
	if len(voters) == 0 {
		return ""
	}
	regions := make([]string, len(voters))
	for _, n := range state.GetNodes() {
		if i := slices.Index(voters, n.GetId()); i >= 0 {
			regions[i] = n.GetRegion()
		}
	}
	return SurvivesWith(Survives(regions), len(voters))
}
