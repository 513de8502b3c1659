package restore

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// How far a restore has got.
const (
	notBegun = ""
	stopping = "stopping" // nodes may be stopped; their data is unchanged
	changing = "changing" // data may have been set aside, so no node may start
	restored = "restored" // nodes may have accepted new messages, so nothing is restored again
)

// A journal is a ConfigMap that exists while a restore is unfinished.
type journal struct {
	cluster  *Cluster
	id, step string // id is the time at which the restore began; step is one of the constants above
}

// asideDir returns the directory on each node's volume to which this restore moves the earlier data.
func (j *journal) asideDir() string { return dataDir + "/set-aside-" + j.id }

// readJournal continues the journal of an unfinished restore, or else begins a new one.
func (r *Restore) readJournal(ctx context.Context) error {
	r.journal = journal{cluster: r.target.cluster, id: time.Now().UTC().Format("20060102T150405Z")}

	for _, c := range r.Clusters {
		configMap, err := get[corev1.ConfigMap](ctx, c, configMaps, c.journalName())
		if err != nil {
			return err
		}
		step := configMap.Data["step"]
		if step == notBegun {
			continue
		}

		r.journal.cluster = c
		if step == restored && !slices.ContainsFunc(r.nodes, func(n *node) bool { return string(n.claim.UID) == configMap.Data["volume"] }) {
			return nil // the volume with the restored data has been lost too, so a new restore begins
		}
		if step == restored && configMap.Data["sources"] != r.Sources.String() {
			return fmt.Errorf("the restore of %s has written its data from %s, but has not finished; repeat that command or, to restore anew, delete the ConfigMap %s in cluster %s",
				configMap.Data["id"], configMap.Data["sources"], configMap.Name, c.Name)
		}

		r.journal.id = configMap.Data["id"]
		r.journal.step = step
		r.sayf("Continuing the restore of %s; its last step was %q.", r.journal.id, step)
		return nil
	}
	return nil
}

// record writes the step that the restore has reached to the ConfigMap, and creates that if necessary.
func (r *Restore) record(ctx context.Context, step string) error {
	c := r.journal.cluster
	data := map[string]string{"id": r.journal.id, "step": step, "sources": r.Sources.String(), "volume": string(r.target.claim.UID)}
	r.journal.step = step // set first, because a write that reports an error may still have happened

	_, err := c.patch(ctx, configMaps, c.journalName(), object{"data": data})
	if apierrors.IsNotFound(err) {
		err = c.create(ctx, configMaps, "ConfigMap", &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: c.journalName()}, Data: data})
	}
	return err
}

func (j *journal) remove(ctx context.Context) error {
	err := j.cluster.remove(ctx, configMaps, j.cluster.journalName())
	if err == nil {
		j.step = notBegun
	}
	return err
}

func (c *Cluster) journalName() string {
	if c.Release != "" {
		return c.Release + "-restore"
	}
	return "restore"
}
