package problem

// An Origin says where the cause of a kind of problem lies. It decides whether a problem is evidence against a new version.
type Origin int

const (
	// OriginUncertain means that load, a machine or an operator can be the cause as well as Barrage.
	OriginUncertain Origin = iota
	// OriginInternal means that Barrage's software or settings are the cause, so the problem does not come and go by itself.
	OriginInternal
	// OriginExternal means that something fails which users' messages and connections wait for. A wrong setting can look the same.
	OriginExternal
)

// Origin returns where the cause of such a problem lies. It is uncertain unless more is known, also for the kinds of later releases.
func (k Kind) Origin() Origin {
	switch k {
	case FilterRefused, ReplicaDiffers:
		return OriginInternal
	case AdmissionNotAnswering, CoreNodeSlow, DiskSlow, HookNotAnswering:
		return OriginExternal
	default:
		return OriginUncertain
	}
}
