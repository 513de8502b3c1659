package client

// maxKeysInDoubt is how many keys of publishes with an unknown outcome are remembered at least.
const maxKeysInDoubt = 1000

// keysInDoubt has the keys of the last publishes that failed with ErrOutcomeUnknown. If the application publishes such a
// key again, a refusal or a timeout does not prove that the first attempt was not stored.
type keysInDoubt struct {
	newer, older map[string]bool
}

func (k *keysInDoubt) has(key string) bool { return k.newer[key] || k.older[key] }

func (k *keysInDoubt) add(key string) {
	if k.newer == nil || len(k.newer) >= maxKeysInDoubt {
		k.older = k.newer
		k.newer = make(map[string]bool)
	}
	k.newer[key] = true
}
