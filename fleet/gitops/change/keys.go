package change

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// A Key is a setting whose value differs between the running fleet file and the new one, with the effect of that change.
type Key struct {
	Key    string `json:"key"`
	Effect string `json:"effect"`
}

const noEffect = "no effect, because it changes no rendered object; it may need another key, or be overridden by one"

// changedKeys returns the keys whose values differ from the previous fleet file, each with its effect.
// It leaves out added and removed clusters, and keys whose change can be refused, because the
// plan's steps and refusals already report those.
func (c *Change) changedKeys(previous *spec.Fleet) []Key {
	before := map[string]reflect.Value{}
	eachKey(reflect.ValueOf(*previous), "", "", func(_, place string, value reflect.Value) { before[place] = value })

	keys := []Key{}
	candidate := clone(c.in.Want)
	eachKey(reflect.ValueOf(candidate).Elem(), "", "", func(key, place string, value reflect.Value) {
		old, had := before[place]
		wanted := value.Interface()
		changed := had && !reflect.DeepEqual(old.Interface(), wanted)
		if !changed || rules[key].remedy != "" || reportedElsewhere(key, previous, c.in.Want) {
			return
		}

		effect := cmp.Or(consequence(key, previous, c.in.Want), rules[key].effect)

		// To see whether the key has any effect, render the new fleet file with its old value.
		value.Set(old)
		if strings.HasPrefix(effect, inWaves) && c.rendersAlike(key, candidate) {
			effect = noEffect
		}
		value.Set(reflect.ValueOf(wanted))

		if effect != noEffect && addsCapacity(key, old, value) {
			effect = "applied at once"
		}
		keys = append(keys, Key{place, effect})
	})
	return keys
}

// addsCapacity reports whether a key's new value needs no waves.
func addsCapacity(key string, old, wanted reflect.Value) bool {
	isBound := key == "regions.clusters.min" || key == "regions.clusters.max"
	return key == "predictor.events" || isBound && wanted.Int() > old.Int()
}

// rendersAlike reports whether candidate, which has the old value of one key, gives the wanted files.
func (c *Change) rendersAlike(key string, candidate *spec.Fleet) bool {
	dirs := Folders(candidate)
	alike := func(files render.Files) bool {
		return maps.EqualFunc(within(files, dirs...), within(c.finalFiles, dirs...), bytes.Equal)
	}

	// For these keys, rendering the candidate is unnecessary or would not show the difference.
	switch key {
	case "version.digest": // every workload contains it
		return false
	case "flux.registry": // Render gets Flux's components ready-made; they matter only where the fleet installs Flux
		return !slices.ContainsFunc(candidate.Clusters(), func(cl *spec.Cluster) bool { return !cl.Flux.Existing })
	case "flux.service_account", "predictor.autoscaler":
		// These are defaults that have already been copied to each cluster, and Render reads only the copies.
		// So they count as having no effect only if the whole change leaves the files as they are.
		return alike(c.in.Files)
	}

	files, err := render.Render(candidate, c.in.Components)
	return err == nil && alike(files)
}

// reportedElsewhere reports whether a refusal or another key says what happens.
func reportedElsewhere(key string, previous, next *spec.Fleet) bool {
	oldBackup, newBackup := previous.Backup, next.Backup
	switch {
	case key == "core.storage":
		return next.Core.Storage < previous.Core.Storage // shrinking is refused
	case key == "backup.cluster" || !strings.HasPrefix(key, "backup."):
		return false
	case oldBackup.Cluster == "" || newBackup.Cluster == "":
		return true // backups are turned on or off, which backup.cluster reports, or they stay off
	case key == "backup.storage":
		return newBackup.Storage < oldBackup.Storage || oldBackup.Cluster != newBackup.Cluster
	}
	return key == "backup.keep" && oldBackup.URLSecret+newBackup.URLSecret != ""
}

// consequence returns the effect of a changed key if that depends on its values.
func consequence(key string, previous, next *spec.Fleet) string {
	switch {
	case key == "version.tag" && previous.Version.Digest == next.Version.Digest:
		return "the same image keeps running; for another version, change version.digest too"
	case key == "waves" && previous.WaveOrder != next.WaveOrder:
		return "rollouts use the new order, and consoles show it"
	case key == "secrets.certificates" && next.Secrets.Certificates == spec.ByJob:
		return inWaves + "; every cluster needs the Secret " + spec.CASecret + " first, and an image newer than 0.3.0"
	case key == "secrets.certificates" && next.Secrets.Certificates == spec.BySecret:
		return inWaves + "; nothing renews the certificates any more"
	case key == "edge.filter_keys" && len(next.Edge.FilterKeys) == 0:
		return inWaves + "; new edges refuse all word lists"
	case key == "federation.replicas" && next.Federation.Replicas == 0:
		return "the admin API, the console and discovery stop"
	}
	return backupConsequence(key, previous.Backup, next.Backup)
}

func backupConsequence(key string, previous, next spec.Backup) string {
	const earlierBackupsNote = "earlier backups stay where they are, are no longer deleted, and need --from in a restore"
	switch {
	case key == "backup.cluster" && next.Cluster == "":
		return "no more backups are taken, and the alert on their age ends; " + earlierBackupsNote
	case key == "backup.cluster" && previous.Cluster == "":
		return "backups begin, and " + next.Cluster + " needs the Secret backup-tls if you issue certificates by hand"
	case key == "backup.cluster":
		return fmt.Sprintf("backups and their alert move to %s, which needs the target, and the Secret backup-tls if you issue certificates by hand; %s", next.Cluster, earlierBackupsNote)
	case key == "backup.bucket", key == "backup.endpoint", key == "backup.claim", key == "backup.url_secret", key == "backup.storage" && previous.Storage == 0:
		return "new backups go to another target; " + earlierBackupsNote
	case key == "backup.keep" && next.Keep < previous.Keep:
		return fmt.Sprintf("the next backup of each kind deletes all but the newest %d", next.Keep)
	case key == "backup.encrypt_to" && len(next.EncryptTo) == 0:
		return "new backups are not encrypted, so whoever can read the target can read every message; after an encrypted backup in the same folder or bucket " +
			"they fail, so also choose another target; keep the private keys for earlier backups"
	case key == "backup.encrypt_to":
		return "only new backups are encrypted to these keys; keep any private keys for earlier backups"
	}
	return ""
}

// eachKey visits the values of a fleet file. place is the key with the names of region and cluster.
// For example, the key regions.clusters.max has the place regions[eu].clusters[eu-1].max.
func eachKey(v reflect.Value, key, place string, visit func(key, place string, value reflect.Value)) {
	switch {
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if tag := v.Type().Field(i).Tag.Get("yaml"); tag != "" {
				name, _, _ := strings.Cut(tag, ",")
				eachKey(v.Field(i), strings.Trim(key+"."+name, "."), strings.Trim(place+"."+name, "."), visit)
			}
		}
	case key == "regions" || key == "regions.clusters":
		for i := range v.Len() {
			eachKey(v.Index(i), key, place+"["+v.Index(i).FieldByName("Name").String()+"]", visit)
		}
	default:
		visit(key, place, v)
	}
}
