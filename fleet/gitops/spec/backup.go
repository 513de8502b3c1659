package spec

import (
	"fmt"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/config"
)

// Backup schedules backups of the whole fleet, which one cluster takes.
type Backup struct {
	Cluster       string        `yaml:"cluster" help:"cluster that takes the backups; empty: none are taken"`
	Every         time.Duration `yaml:"every" help:"time between full backups: minutes that divide an hour, hours that divide a day, or 168h"`
	SettingsEvery time.Duration `yaml:"settings_every" help:"time between backups of the settings alone, if that is less than backup.every; 0s: none"`
	Keep          int           `yaml:"keep" help:"backups of each kind that stay on the volume or in the bucket"`
	Storage       config.Bytes  `yaml:"storage" help:"size of a volume for the backups, which is never deleted; or set bucket, claim or url_secret"`
	Claim         string        `yaml:"claim" help:"name of your own PersistentVolumeClaim for the backups"`
	URLSecret     string        `yaml:"url_secret" help:"name of the Secret whose entry \"url\" is the address for an HTTP PUT; if its path ends in /, the file's name is added; otherwise set settings_every to 0s"`
	EncryptTo     []string      `yaml:"encrypt_to" help:"age public keys (age1…) that the backups are encrypted to; empty: no encryption"`

	Bucket     string `yaml:"bucket" help:"S3 bucket and prefix for the backups, as s3://BUCKET/PREFIX/"`
	Endpoint   string `yaml:"endpoint" help:"URL of the bucket's server; empty: Amazon S3"`
	Region     string `yaml:"region" help:"region of the bucket; empty: that of the workload identity, or the one that the server reports"`
	KeysSecret string `yaml:"keys_secret" help:"name of the Secret with the entries AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; empty: workload identity"`

	ServiceAccountAnnotations map[string]string `yaml:"service_account_annotations" help:"annotations of the ServiceAccount backup, for workload identity"`

	Env          map[string]string `yaml:"env" help:"environment variables"`
	SecretEnv    map[string]string `yaml:"secret_env" help:"environment variables from Secrets, as VARIABLE: SECRET/ENTRY"`
	Secrets      []string          `yaml:"secrets" help:"Secrets that are mounted at /etc/barrage/secrets/NAME"`
	NodeSelector map[string]string `yaml:"node_selector" help:"labels of the machines that may run its pods"`
	Tolerations  []Toleration      `yaml:"tolerations" help:"taints that its pods tolerate"`
}

func (b Backup) process() Process {
	return Process{Env: b.Env, SecretEnv: b.SecretEnv, Secrets: b.Secrets, NodeSelector: b.NodeSelector, Tolerations: b.Tolerations}
}

// HasSettings reports whether the settings are also saved between whole backups.
func (b Backup) HasSettings() bool { return b.SettingsEvery > 0 && b.SettingsEvery < b.Every }

const day = 24 * time.Hour

// Cron returns a cron schedule with the given interval, whose runs are aligned to the given minute of the hour.
// Daily and weekly runs are in the hour from 03:00. It returns "" if cron cannot express the interval.
// For example, every 15m with the minute 50 gives "5-59/15 * * * *".
func Cron(every time.Duration, minute int) string {
	switch minutes := int(every / time.Minute); {
	case every <= 0 || every%time.Minute != 0:
		// Cron cannot express this interval.
	case every < time.Hour && time.Hour%every == 0:
		return fmt.Sprintf("%d-59/%d * * * *", minute%minutes, minutes)
	case every == day:
		return fmt.Sprintf("%d 3 * * *", minute)
	case every == 7*day:
		return fmt.Sprintf("%d 3 * * 0", minute)
	case every%time.Hour == 0 && day%every == 0:
		return fmt.Sprintf("%d */%d * * *", minute, minutes/60)
	}
	return ""
}

func (c *checker) backup() {
	b := c.f.Backup
	if b.Cluster == "" && !c.f.Has("backup") {
		return
	}

	if _, cl := c.f.Cluster(b.Cluster); cl == nil || cl.Voters+cl.Learner == 0 {
		c.bad("backup.cluster", "%q: name a cluster that has a core node, or remove backup", b.Cluster)
	}

	const intervals = "%s: use minutes that divide an hour, hours that divide a day, or 168h"
	if Cron(b.Every, 0) == "" {
		c.bad("backup.every", intervals, b.Every)
	}
	if key := "backup.settings_every"; b.SettingsEvery != 0 && Cron(b.SettingsEvery, 0) == "" {
		c.bad(key, intervals, b.SettingsEvery)
	} else if b.SettingsEvery >= b.Every && c.f.Has(key) {
		c.bad(key, "whole backups have the settings too: use less than backup.every, or 0s")
	}

	c.backupTarget(b)
	c.process("backup", b.process())
}

func (c *checker) backupTarget(b Backup) {
	targets := 0
	for _, set := range []bool{b.Bucket != "", b.Storage != 0, b.Claim != "", b.URLSecret != ""} {
		if set {
			targets++
		}
	}

	// After the first case, at most one of Claim and URLSecret is set, so name is that one.
	switch name := b.Claim + b.URLSecret; {
	case targets != 1:
		c.bad("backup", "say where the backups go: set exactly one of bucket, storage, claim and url_secret")
	case b.Bucket == "" && b.Endpoint+b.Region+b.KeysSecret != "":
		c.bad("backup", "endpoint, region and keys_secret are for a bucket: set bucket, or remove them")
	case b.KeysSecret != "" && !domain.MatchString(b.KeysSecret):
		c.bad("backup.keys_secret", "want the name of a Secret, not the keys themselves")
	case b.Storage != 0 && b.Storage < 1<<30:
		c.bad("backup.storage", "use 1GiB or more")
	case b.Claim != "" && !domain.MatchString(name):
		c.bad("backup.claim", "%q: want the name of a PersistentVolumeClaim", name)
	case strings.HasPrefix(b.Claim, "data-core-") || strings.HasPrefix(b.Claim, "data-learner-"):
		c.bad("backup.claim", "%q is a core node's own disk, which backups would fill and be lost with: name another claim, or set storage instead", name)
	case b.URLSecret != "" && !domain.MatchString(name):
		c.bad("backup.url_secret", "want the name of a Secret, not the URL itself")
	case b.URLSecret != "" && c.f.Has("backup.keep"):
		c.bad("backup.keep", "nothing is deleted at a URL: remove keep, and let the storage expire old backups")
	case b.Keep < 1:
		c.bad("backup.keep", "%d: use 1 or more", b.Keep)
	}
}
