package problem

import (
	"fmt"
	"net/url"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Kind is a class of problems. It is the name of its runbook, and most kinds have one alert.
type Kind string

// The catalog of kinds. A test compares it with the alerts.
const (
	AcknowledgementsSlow     Kind = "acknowledgements-slow"
	AddressUnreachable       Kind = "address-unreachable"
	AdmissionNotAnswering    Kind = "admission-not-answering"
	BackupTooOld             Kind = "backup-too-old"
	BackupsForked            Kind = "backups-forked"
	BackupsStopped           Kind = "backups-stopped"
	CertificateExpires       Kind = "certificate-expires"
	ChatIsLate               Kind = "chat-is-late"
	ClocksDiffer             Kind = "clocks-differ"
	CoreHasNoLeader          Kind = "core-has-no-leader"
	CoreNodeSlow             Kind = "core-node-slow"
	CoreOverloaded           Kind = "core-overloaded"
	DiskNearlyFull           Kind = "disk-nearly-full"
	DiskSlow                 Kind = "disk-slow"
	EdgeOverloaded           Kind = "edge-overloaded"
	EdgeWithoutCore          Kind = "edge-without-core"
	EdgesAtMaximum           Kind = "edges-at-maximum"
	EdgesDiffer              Kind = "edges-differ"
	FilterRefused            Kind = "filter-refused"
	HookNotAnswering         Kind = "hook-not-answering"
	LostMajority             Kind = "lost-majority"
	LostZone                 Kind = "lost-zone"
	MemoryNearlyFull         Kind = "memory-nearly-full"
	PlacementBlocked         Kind = "placement-blocked"
	PolicyNotEnforced        Kind = "policy-not-enforced"
	PredictorBlind           Kind = "predictor-blind"
	PredictorCannotScale     Kind = "predictor-cannot-scale"
	PredictorEventsOld       Kind = "predictor-events-old"
	PredictorHistoryNotSaved Kind = "predictor-history-not-saved"
	PredictorLoadCut         Kind = "predictor-load-cut"
	PredictorPartialLoad     Kind = "predictor-partial-load"
	ProcessDown              Kind = "process-down"
	ProcessesMissing         Kind = "processes-missing"
	ProxyNotTrusted          Kind = "proxy-not-trusted"
	PublishesRefused         Kind = "publishes-refused"
	RegionOutOfService       Kind = "region-out-of-service"
	ReplicaBehind            Kind = "replica-behind"
	ReplicaCannotVote        Kind = "replica-cannot-vote"
	ReplicaDiffers           Kind = "replica-differs"
	ReplicaMissing           Kind = "replica-missing"
	SanctionsNearlyFull      Kind = "sanctions-nearly-full"
	ShardNearlyFull          Kind = "shard-nearly-full"
	SlowConsumers            Kind = "slow-consumers"
	StaffCannotSignIn        Kind = "staff-cannot-sign-in"
	TwoClusters              Kind = "two-clusters"
	UsersCannotGetIn         Kind = "users-cannot-get-in"
	WebhookBehind            Kind = "webhook-behind"
)

// Runbook returns the URL of the page that says what to do.
func (k Kind) Runbook() string {
	return "https://github.com/barrage-im/barrage/blob/main/docs/runbooks/" + url.PathEscape(string(k)) + ".md"
}

// Because returns a problem of this kind, as a process reports it.
func (k Kind) Because(format string, args ...any) *rpc.Problem {
	return &rpc.Problem{Kind: string(k), Cause: fmt.Sprintf(format, args...)}
}

// About is Because for a kind that one process or cluster can have several times. subject tells those apart, and must stay the same
// in later releases. It is public, so it must not name a user, a room or a client's address.
func (k Kind) About(subject, format string, args ...any) *rpc.Problem {
	found := k.Because(format, args...)
	found.Subject = subject
	return found
}

// OfCertificate returns the problems of one of a process's certificates: that it expires, and that its new files cannot be used.
func OfCertificate(name string, expiryErr, filesErr error) (all []*rpc.Problem) {
	if expiryErr != nil {
		all = append(all, CertificateExpires.About(name+" certificate", "%v", expiryErr))
	}
	if filesErr != nil {
		all = append(all, CertificateExpires.About(name+" certificate files", "%v", filesErr))
	}
	return all
}

// FromErrors returns a problem of this kind for each error that is not nil.
func (k Kind) FromErrors(errs ...error) (all []*rpc.Problem) {
	for _, err := range errs {
		if err != nil {
			all = append(all, k.Because("%v", err))
		}
	}
	return all
}
