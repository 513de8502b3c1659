package location

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/barrage-im/barrage/core/machine/auditlog"
)

// DefaultHold is the Hold of a backup whose schedule is unknown: twice the interval of a daily one.
const DefaultHold = 48 * time.Hour

// A Mark says which copy of a cluster has taken a backup. It is the name of an empty, hidden file beside the backup, so
// reading it needs neither the backup's key nor the permission to download.
type Mark struct {
	Point auditlog.Point // the record that was added for this backup
	Run   string         // of the node that has sent it
	// Hold is for how long other runs keep this backup if it is the last one of its run. They may belong to a clone, and
	// the original notices that only at its next backup.
	Hold time.Duration
}

// markName matches the name of a mark. After the backup's name, it has the index, the digest, the run, and the hold in
// seconds:
//
//	.barrage-all-20260501T020000Z-3JY5GODH.1207-5f0c2a9be1d4c377-QX4T7BNM2K-43200.mark
var markName = regexp.MustCompile(`^\.(barrage-[a-z]+-\d{8}T\d{6}Z-\w+)\.(\d{1,19})-([0-9a-f]{16})-(\w+)-(\d{1,9})\.mark$`)

func (m Mark) fileName(backupName string) string {
	return fmt.Sprintf(".%s.%s-%s-%d.mark", strings.TrimSuffix(backupName, ".backup"), formatPoint(m.Point), m.Run, int64(m.Hold.Seconds()))
}

// parseMark returns a mark, and the name of its backup. That is empty if name is not that of a mark.
func parseMark(name string) (_ Mark, backupName string) {
	m := markName.FindStringSubmatch(name)
	if m == nil {
		return Mark{}, ""
	}
	seconds, _ := strconv.Atoi(m[5]) // the pattern admits only valid numbers
	return Mark{Point: parsePoint(m[2], m[3]), Run: m[4], Hold: time.Duration(seconds) * time.Second}, m[1] + ".backup"
}

// A Notice is a text file that a copy of a cluster leaves where it has found the backups of another copy. It tells that
// copy, and any restore, that the backups there are not the only history.
type Notice struct {
	Name  string
	Point auditlog.Point // the record of the refusal
}

// noticeName matches the name of a notice, which has the cluster, the index and the digest:
//
//	barrage-fork-3JY5GODH-1207-5f0c2a9be1d4c377.txt
var noticeName = regexp.MustCompile(`^barrage-fork-(\w+)-(\d{1,19})-([0-9a-f]{16})\.txt$`)

func noticeFileName(cluster string, point auditlog.Point) string {
	return fmt.Sprintf("barrage-fork-%s-%s.txt", shortID(cluster), formatPoint(point))
}

func formatPoint(p auditlog.Point) string { return fmt.Sprintf("%d-%016x", p.Index, p.Digest) }

// parsePoint reads numbers that a pattern has checked.
func parsePoint(index, digest string) (p auditlog.Point) {
	p.Index, _ = strconv.ParseUint(index, 10, 64)
	p.Digest, _ = strconv.ParseUint(digest, 16, 64)
	return p
}

// shortID returns the part of a cluster's id that the names of files have.
func shortID(cluster string) string { return fmt.Sprintf("%.8s", cluster) }
