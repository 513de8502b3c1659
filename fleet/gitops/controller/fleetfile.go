package controller

import (
	"fmt"
	"maps"
	"reflect"
	"sync"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// maxParsed limits a parseCache. A plan reads the fleet file of every rollout in the history, which has a few hundred.
const maxParsed = 512

// A parseCache keeps parsed fleet files by their text, because every step compares the same ones.
type parseCache struct {
	mu     sync.Mutex // guards parsed
	parsed map[string]*spec.Fleet
}

var fleetFiles = parseCache{parsed: map[string]*spec.Fleet{}}

// parse returns a fleet file that is shared, and must not be changed.
func (c *parseCache) parse(text []byte) (*spec.Fleet, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f, ok := c.parsed[string(text)]; ok {
		return f, nil
	}

	f, err := spec.Parse(rollout.FleetFile, text)
	if err != nil {
		return nil, err
	}
	if len(c.parsed) >= maxParsed {
		clear(c.parsed)
	}
	c.parsed[string(text)] = f
	return f, nil
}

// OnlyVersion reports whether two fleet files differ only in the image's tag and
// digest, which image automation changes without a signature.
func OnlyVersion(before, after []byte) bool {
	same, err := equalExcept(before, after, func(f *spec.Fleet) { f.Version.Tag, f.Version.Digest = "", "" })
	return err == nil && same
}

// sameRollout reports whether the fleet file b differs from a at most in the soaks and gates of its waves, in
// higher bounds for the edges, and in announced events. Such a change starts no new rollout: the running one continues.
func sameRollout(a, b []byte) (bool, error) {
	first, firstErr := fleetFiles.parse(a)
	second, secondErr := fleetFiles.parse(b)
	if firstErr != nil || secondErr != nil {
		return false, secondErr
	}
	return first == second || continuesWith(first, second), nil
}

// continuesWith is sameRollout for parsed fleet files.
func continuesWith(f, next *spec.Fleet) bool {
	return !next.LowersBoundsOf(f) && maps.Equal(rolledOut(f.WithCapacityOf(next)), rolledOut(next))
}

// onlyCapacity reports whether two fleet files differ at most in the bounds for the edges and in announced events.
func onlyCapacity(a, b *spec.Fleet) bool {
	return maps.Equal(values(a.WithCapacityOf(b)), values(b))
}

// equalExcept compares the values of two fleet files after ignore has cleared some of them.
// An invalid first file only counts as different, but an invalid second one is an error.
func equalExcept(a, b []byte, ignore func(*spec.Fleet)) (bool, error) {
	first, firstErr := spec.Parse(rollout.FleetFile, a)
	second, secondErr := spec.Parse(rollout.FleetFile, b)
	if firstErr != nil || secondErr != nil {
		return false, secondErr
	}

	ignore(first)
	ignore(second)
	return maps.Equal(values(first), values(second)), nil
}

// rolledOut returns the values of a fleet file without those that only say how to roll it out.
func rolledOut(f *spec.Fleet) map[string]string {
	out := *f
	out.Waves = nil // WaveOrder has their regions
	return values(&out)
}

// values returns each single value of a fleet file, by a path such as .Edge.Audience[0].
func values(f *spec.Fleet) map[string]string {
	out := *f
	out.Warnings = nil // they have line numbers

	found := map[string]string{}
	addValues(found, "", reflect.ValueOf(out))
	return found
}

func addValues(found map[string]string, path string, v reflect.Value) {
	switch kind := v.Kind(); {
	case !v.IsValid():
		found[path] = "null"
	case kind == reflect.Interface || kind == reflect.Pointer:
		addValues(found, path, v.Elem())
	case kind == reflect.Struct && v.Type() != reflect.TypeFor[time.Time]():
		for i := range v.NumField() {
			if field := v.Type().Field(i); field.IsExported() {
				addValues(found, path+"."+field.Name, v.Field(i))
			}
		}
	case kind == reflect.Slice && v.Len() > 0:
		for i := range v.Len() {
			addValues(found, fmt.Sprintf("%s[%d]", path, i), v.Index(i))
		}
	case kind == reflect.Map && v.Len() > 0:
		for _, key := range v.MapKeys() {
			addValues(found, fmt.Sprintf("%s[%q]", path, key), v.MapIndex(key))
		}
	default:
		found[path] = fmt.Sprintf("%#v", v)
	}
}

// checkMerged returns an error unless text has the same values as the fleet file on the source branch,
// with its image or with the fallback for it.
func checkMerged(repo *rollout.Repo, text []byte) error {
	wanted, err := repo.Wanted()
	if err != nil {
		return err
	}

	same, err := equalExcept(text, wanted, func(*spec.Fleet) {})
	if err != nil || same {
		return err
	}

	amended, _, err := withFallback(repo, wanted)
	if err == nil && !SameValues(text, amended) {
		err = fmt.Errorf("the branch %s has another fleet file; merge your change there, or run git pull", repo.Source)
	}
	return err
}
