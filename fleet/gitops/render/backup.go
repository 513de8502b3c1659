package render

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

const (
	backupClaim = "backups"
	// Full backups and backups of the settings alone start at these minutes of the hour.
	wholeMinute, settingsMinute = 7, 50
)

func (c *cluster) takesBackups() bool { return c.fleet.Backup.Cluster == c.spec.Name }

// backupAges returns the ages at which core nodes report a backup as too old. Each is twice the interval,
// which allows for one failed run.
func (c *cluster) backupAges() object {
	twice := func(d time.Duration) string { return fmt.Sprintf("%dm", 2*d/time.Minute) }
	ages := object{"max_age": twice(c.fleet.Backup.Every)}
	if c.fleet.Backup.HasSettings() {
		ages["settings_max_age"] = twice(c.fleet.Backup.SettingsEvery)
	}
	return ages
}

// backup has the CronJobs that take backups, and their volume.
func (c *cluster) backup() component {
	b := c.fleet.Backup
	p := component{name: "backup", after: []string{"core"}}
	p.objects = slices.Concat(c.certificate("backup-tls", "backup", "backup"), c.reachOthers("backup"))

	p.objects = append(p.objects, c.backupJob("backup", b.Every, wholeMinute))
	if b.HasSettings() {
		args := []string{"--only=settings"}
		if b.URLSecret != "" { // only the job can see whether the URL names a single object
			args = append(args, "--shared-target")
		}
		p.objects = append(p.objects, c.backupJob("backup-settings", b.SettingsEvery, settingsMinute, args...))
	}

	if len(b.ServiceAccountAnnotations) > 0 {
		meta := object{"name": "backup", "annotations": b.ServiceAccountAnnotations}
		p.patches = append(p.patches, patch{"ServiceAccount", "backup", object{"apiVersion": "v1", "kind": "ServiceAccount", "metadata": meta}})
	}

	if b.Bucket != "" {
		p.objects = append(p.objects, c.reachBucket())
	}
	if b.URLSecret != "" { // to all ports, because the URL is not known here
		p.objects = append(p.objects, allow("backup", "target", networkingv1.NetworkPolicyEgressRule{Ports: ports(corev1.ProtocolTCP, allPorts)}))
	}

	if b.Storage > 0 {
		claim := object{"accessModes": list{corev1.ReadWriteOnce}, "resources": object{"requests": object{"storage": quantity(int64(b.Storage))}}}
		setText(claim, "storageClassName", c.spec.StorageClass)
		p.objects = append(p.objects, annotate(newObject("v1", "PersistentVolumeClaim", backupClaim, claim), "kustomize.toolkit.fluxcd.io/prune", "disabled"))
	}
	return p
}

func (c *cluster) backupJob(name string, every time.Duration, minute int, args ...string) object {
	labels := object{"app.kubernetes.io/name": "backup", "app.kubernetes.io/part-of": "barrage"}
	job := newObject("batch/v1", "CronJob", name, object{
		"schedule": spec.Cron(every, minute), "timeZone": "UTC", "concurrencyPolicy": "Forbid", "successfulJobsHistoryLimit": 1,
		"jobTemplate": object{"spec": object{
			"backoffLimit": 3, "activeDeadlineSeconds": int(max(every, time.Hour).Seconds()), // a run that hangs must not block later ones
			"template": object{"metadata": outsideMesh(labels), "spec": c.backupPod(args)},
		}},
	})
	return spec.Merge(job, object{"metadata": object{"labels": labels}}) // a restore finds the volume by them
}

// backupPod returns the spec of a pod that runs "barrage core backup" with the fleet's target and extraArgs.
func (c *cluster) backupPod(extraArgs []string) object {
	b := c.fleet.Backup
	pod := c.jobPod("backup", resources("100m", 256<<20))
	mount(&pod, "tls", "backup-tls", "/etc/barrage/tls")

	args := []string{"core", "backup", "--server=" + strings.Join(c.addresses(), ","), "--tls=/etc/barrage/tls"}
	volumeMount := corev1.VolumeMount{Name: "tmp", MountPath: "/tmp"}
	volume := object{"name": "tmp", "emptyDir": object{}}
	switch {
	case b.Bucket != "":
		args = append(args, "--out="+b.Bucket, fmt.Sprint("--keep=", b.Keep))
	case b.URLSecret != "":
		mount(&pod, "target", b.URLSecret, "/etc/barrage/target")
		args = append(args, "--out-from=/etc/barrage/target/url")
	default:
		volumeMount = corev1.VolumeMount{Name: "backups", MountPath: "/backups"}
		volume = object{"name": "backups", "persistentVolumeClaim": object{"claimName": cmp.Or(b.Claim, backupClaim)}}
		args = append(args, "--out=/backups/", fmt.Sprint("--keep=", b.Keep))
	}
	if len(b.EncryptTo) > 0 {
		args = append(args, "--encrypt-to="+strings.Join(b.EncryptTo, ","))
	}

	container := &pod.Containers[0]
	container.Args = slices.Concat(args, extraArgs)
	container.VolumeMounts = append(container.VolumeMounts, volumeMount)

	// The volume is added after the conversion to maps, because that conversion would drop "emptyDir: {}".
	fields := c.process("backup", object{}, bucketEnv(b)).pod(pod).(object)
	return spec.Merge(fields, object{
		"volumes": append(fields["volumes"].(list), volume),
		// Prefer the machine of another backup pod, because most volumes attach to one machine at a time.
		"affinity": object{"podAffinity": object{"preferredDuringSchedulingIgnoredDuringExecution": list{object{
			"weight": 100, "podAffinityTerm": object{"topologyKey": corev1.LabelHostname, "labelSelector": object{"matchLabels": labelled("backup")}},
		}}}},
	})
}
