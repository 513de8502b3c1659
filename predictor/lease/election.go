package lease

import (
	"context"
	"math"
	"time"

	coordination "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// The election works like client-go's, so that other programs, such as kubectl,
// understand the Lease. The leader regularly writes the current time to the Lease. If
// the Lease has not changed for the duration that it contains, another predictor
// takes it over. The API server refuses a write if the Lease has changed since it was
// read, so only one of several candidates succeeds. client-go's implementation is not
// used, because it would add clients for all types of Kubernetes to every process.
//
// Clocks of different machines are never compared. Each predictor measures for how
// long it has seen no change. The leader counts from before its write, and stops
// leading after two thirds of the time that the others wait.

// observedRenewal is the last renewal of another predictor's Lease, and when this predictor first saw it.
type observedRenewal struct {
	renewed *metav1.MicroTime
	since   time.Time
}

// Run takes part in the election until ctx ends, then releases the Lease. It retries
// while the Kubernetes API cannot be reached.
func (e *Elector) Run(ctx context.Context) error {
	if e.api == nil {
		<-ctx.Done()
		return nil
	}

	tick := time.NewTicker(e.cfg.Duration / 8)
	defer tick.Stop()
	for {
		e.attempt(ctx)
		select {
		case <-ctx.Done():
			e.release(context.WithoutCancel(ctx))
			return nil
		case <-tick.C:
		}
	}
}

// attempt renews the Lease, or tries to acquire it.
func (e *Elector) attempt(ctx context.Context) {
	now := time.Now()
	// Leadership can expire between attempts or during the requests, so it is checked both before and after them.
	e.setLeads(now.Before(e.leadsUntil()))

	until := now.Add(e.cfg.Duration / 3)
	if e.Leads() && e.leadsUntil().Before(until) {
		until = e.leadsUntil() // it must stop leading by then, even if a request is still running
	}
	inner, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	err := e.claim(inner, now)
	e.setLeads(time.Now().Before(e.leadsUntil()))

	if err == nil || ctx.Err() != nil {
		e.failedAttempts = 0
		return
	}
	e.failedAttempts++
	if e.failedAttempts&(e.failedAttempts-1) == 0 { // log only the 1st, 2nd, 4th, 8th … failure
		e.log.Warn("could not read or write the Lease", "lease", e.cfg.Name, "attempts", e.failedAttempts, "error", err)
	}
}

// leadsUntil returns until when this predictor leads if it does not renew the Lease.
func (e *Elector) leadsUntil() time.Time { return e.renewed.Add(e.cfg.Duration * 2 / 3) }

// claim writes this predictor's name to the Lease, unless another predictor holds it.
func (e *Elector) claim(ctx context.Context, now time.Time) error {
	lease, err := e.read(ctx)
	if err != nil {
		return err
	}

	spec := &lease.Spec
	if !e.mayClaim(spec, now) {
		e.renewed = time.Time{}
		e.shared.observe(lease)
		return nil
	}

	renewed := &metav1.MicroTime{Time: now}
	if value(spec.HolderIdentity) != e.cfg.Identity {
		spec.AcquireTime = renewed
		spec.LeaseTransitions = new(value(spec.LeaseTransitions) + 1)
	}
	spec.HolderIdentity = &e.cfg.Identity
	spec.RenewTime = renewed
	spec.LeaseDurationSeconds = new(int32(math.Ceil(e.cfg.Duration.Seconds())))
	e.shared.annotate(lease)
	if e.annotation != "" {
		metav1.SetMetaDataAnnotation(&lease.ObjectMeta, e.annotation, e.annotate(e.cfg.Identity))
	}

	switch err := e.write(ctx, lease); {
	case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err):
		return nil // another predictor was faster; the next attempt reads the new holder
	case err != nil:
		return err
	}

	e.renewed = now
	e.shared.observe(lease)
	return nil
}

// mayClaim reports whether this predictor may take over a Lease that it has just read.
func (e *Elector) mayClaim(spec *coordination.LeaseSpec, now time.Time) bool {
	if h := value(spec.HolderIdentity); h == "" || h == e.cfg.Identity {
		return true
	}
	if !spec.RenewTime.Equal(e.observed.renewed) {
		e.observed = observedRenewal{spec.RenewTime, now}
	}
	return now.Sub(e.observed.since) >= time.Duration(value(spec.LeaseDurationSeconds))*time.Second
}

// release releases the Lease, so that other predictors need not wait until it
// expires.
func (e *Elector) release(ctx context.Context) {
	if !e.Leads() {
		return
	}
	e.setLeads(false)

	ctx, cancel := context.WithTimeout(ctx, e.cfg.Duration/3)
	defer cancel()
	lease, err := e.read(ctx) // the last write may have been interrupted
	if err == nil && value(lease.Spec.HolderIdentity) == e.cfg.Identity {
		lease.Spec.HolderIdentity = new("")
		err = e.write(ctx, lease)
	}
	if err != nil {
		e.log.Info("could not release the Lease; it will expire", "lease", e.cfg.Name, "error", err)
	}
}

// read returns the Lease, or a new one if it does not exist.
func (e *Elector) read(ctx context.Context) (*coordination.Lease, error) {
	lease := &coordination.Lease{}
	err := e.api.Get().Namespace(e.cfg.Namespace).Resource("leases").Name(e.cfg.Name).Do(ctx).Into(lease)
	if apierrors.IsNotFound(err) {
		return &coordination.Lease{ObjectMeta: metav1.ObjectMeta{Name: e.cfg.Name, Namespace: e.cfg.Namespace}}, nil
	}
	return lease, err
}

// write stores a Lease, unless it has changed since it was read.
func (e *Elector) write(ctx context.Context, lease *coordination.Lease) error {
	request := e.api.Post()
	if lease.ResourceVersion != "" {
		request = e.api.Put().Name(e.cfg.Name)
	}
	return request.Namespace(e.cfg.Namespace).Resource("leases").Body(lease).Do(ctx).Error()
}

// value returns an optional field, or its zero value if it is not set.
func value[T any](field *T) (v T) {
	if field != nil {
		v = *field
	}
	return v
}
