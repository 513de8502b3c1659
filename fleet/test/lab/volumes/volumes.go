//go:build linux

// Package volumes takes the place of a cloud's disks. It makes a volume for each claim of
// the storage class, expands it, and destroys it when the claim is deleted. A volume is a
// folder of one node. Its size is only a number: nothing enforces it.
package volumes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	typed "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/barrage-im/barrage/fleet/test/lab/daemon"
	"github.com/barrage-im/barrage/fleet/test/lab/plan"
)

// Command is the lab's subcommand that serves volumes. Its only argument is their folder.
const Command = "volumes-serve"

const (
	name        = "volumes"
	provisioner = "lab.barrage.im/disk"
)

// Class is the storage class. It is not the default, because some clouds have none.
const Class = `apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: disk}
provisioner: ` + provisioner + `
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
`

// Up starts to serve a region's volumes from dir, unless they are already served.
func Up(self, dir string, region plan.Region, kubeconfig string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	_, err := daemon.Ensure(daemon.Spec{
		Dir: dir, Name: name, Netns: region.Namespace(), Args: []string{self, Command, dir}, Env: []string{"KUBECONFIG=" + kubeconfig},
	})
	return err
}

// Down stops the process.
func Down(dir string) error { return daemon.Stop(dir, name, time.Second) }

// Serve looks at the claims and volumes once a second, until ctx ends.
func Serve(ctx context.Context, dir string, log io.Writer) error {
	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	if err != nil {
		return err
	}
	config.Timeout = 5 * time.Second
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}

	for d := (disks{client.CoreV1(), dir}); ; {
		if err := errors.Join(d.provide(ctx), d.reclaim(ctx)); err != nil && ctx.Err() == nil {
			fmt.Fprintln(log, err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
		}
	}
}

type disks struct {
	api typed.CoreV1Interface
	dir string
}

// provide gives each claim what it requests.
func (d disks) provide(ctx context.Context) error {
	claims, err := d.api.PersistentVolumeClaims("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}

	for _, claim := range claims.Items {
		switch {
		case claim.Annotations["volume.kubernetes.io/storage-provisioner"] != provisioner:
			// The claim is not ours, or not yet: Kubernetes sets this when its first pod has a node.
		case claim.Spec.VolumeName == "":
			err = errors.Join(err, d.create(ctx, &claim))
		case claim.Status.Phase == corev1.ClaimBound && claim.Status.Capacity.Storage().Cmp(*claim.Spec.Resources.Requests.Storage()) < 0:
			err = errors.Join(err, d.expand(ctx, &claim))
		}
	}
	return err
}

func (d disks) create(ctx context.Context, claim *corev1.PersistentVolumeClaim) error {
	volume := "pvc-" + string(claim.UID)
	path := filepath.Join(d.dir, volume)
	// Like a new file system on a real disk, the volume begins with a folder lost+found.
	if err := errors.Join(os.MkdirAll(path, 0o755), os.MkdirAll(filepath.Join(path, "lost+found"), 0o700)); err != nil {
		return err
	}

	node := corev1.NodeSelectorTerm{MatchExpressions: []corev1.NodeSelectorRequirement{{
		Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: []string{claim.Annotations["volume.kubernetes.io/selected-node"]},
	}}}
	_, err := d.api.PersistentVolumes().Create(ctx, &corev1.PersistentVolume{
		ObjectMeta: metav1.ObjectMeta{Name: volume, Annotations: map[string]string{"pv.kubernetes.io/provisioned-by": provisioner}},
		Spec: corev1.PersistentVolumeSpec{
			Capacity: claim.Spec.Resources.Requests, AccessModes: claim.Spec.AccessModes, StorageClassName: *claim.Spec.StorageClassName,
			ClaimRef:                      &corev1.ObjectReference{Namespace: claim.Namespace, Name: claim.Name, UID: claim.UID},
			PersistentVolumeReclaimPolicy: corev1.PersistentVolumeReclaimDelete,
			PersistentVolumeSource:        corev1.PersistentVolumeSource{Local: &corev1.LocalVolumeSource{Path: path}},
			NodeAffinity:                  &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{node}}},
		},
	}, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	return err
}

func (d disks) expand(ctx context.Context, claim *corev1.PersistentVolumeClaim) error {
	patch := fmt.Appendf(nil, `{"spec":{"capacity":{"storage":%q}}}`, claim.Spec.Resources.Requests.Storage())
	if _, err := d.api.PersistentVolumes().Patch(ctx, claim.Spec.VolumeName, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
		return err
	}

	claim.Status.Capacity = claim.Spec.Resources.Requests
	_, err := d.api.PersistentVolumeClaims(claim.Namespace).UpdateStatus(ctx, claim, metav1.UpdateOptions{})
	return err
}

// reclaim destroys the volumes whose claims are gone.
func (d disks) reclaim(ctx context.Context) error {
	volumes, err := d.api.PersistentVolumes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}

	for _, v := range volumes.Items {
		if v.Status.Phase == corev1.VolumeReleased && v.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete {
			err = errors.Join(err, os.RemoveAll(filepath.Join(d.dir, v.Name)), d.api.PersistentVolumes().Delete(ctx, v.Name, metav1.DeleteOptions{}))
		}
	}
	return err
}
