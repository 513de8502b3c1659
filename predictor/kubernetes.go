//go:build !devonly

package predictor

import (
	"context"
	"fmt"
	"log/slog"

	"golang.org/x/sync/errgroup"
	"k8s.io/klog/v2"

	"github.com/barrage-im/barrage/predictor/adapter"
	"github.com/barrage-im/barrage/predictor/lease"
	"github.com/barrage-im/barrage/predictor/scale"
)

// kubernetes has the parts of a predictor that need the Kubernetes libraries.
type kubernetes struct {
	elector *lease.Elector
	tasks   []func(context.Context) error
}

func openKubernetes(cfg Config, log *slog.Logger) (*kubernetes, error) {
	if cfg.usesKubernetes() {
		klog.SetSlogLogger(log.With("part", "kubernetes")) // the Kubernetes libraries write to our log
	}
	elector, err := lease.Open(lease.Config(cfg.Lease), log)
	if err != nil {
		return nil, err
	}
	return &kubernetes{elector: elector, tasks: []func(context.Context) error{elector.Run}}, nil
}

func (k *kubernetes) leads() bool { return k.elector.Leads() }

// attach opens the parts that depend on the service.
func (k *kubernetes) attach(s *service) error {
	cfg := s.cfg
	deletion, err := openDeletion(cfg, k.leads, s.log, s.m)
	if err != nil {
		return fmt.Errorf("deletion_cost: %w", err)
	}
	if deletion != nil {
		k.tasks = append(k.tasks, deletion.Run)
	}

	if err := k.attachScaler(s); err != nil {
		return fmt.Errorf("scale.hpa: %w", err)
	}

	if cfg.StateConfigMap != "" {
		api, err := lease.Config(cfg.Lease).Objects()
		if err != nil {
			return fmt.Errorf("state_config_map: %w", err)
		}
		s.archive = newArchive(s, api, k.leads)
	}
	return adapter.Check(cfg.Adapter, s.log)
}

// listen opens the listener for external metrics, if one is configured.
func (*kubernetes) listen(ctx context.Context, p *process) error {
	s := p.service
	cfg := p.service.cfg
	if cfg.Adapter.Listen != "" {
		l, err := adapter.Listen(ctx, cfg.Adapter, cfg.Region, adapter.Published{Predicted: s.published, Load: s.current}, s.log)
		if err != nil {
			return err
		}
		p.listeners = append(p.listeners, l)
	}
	return nil
}

func (k *kubernetes) attachScaler(s *service) error {
	if s.cfg.Scale.HPA == "" || s.cfg.Mode != Publish {
		return nil
	}
	api, err := lease.Config(s.cfg.Lease).Objects()
	if err != nil {
		return err
	}

	// The leader shares its wanted load through the Lease, and all predictors publish at least that much (Floor).
	// The scaler only acts on a load that all of them already publish (Settled).
	shared := k.elector.Share(func() float64 { return s.wantedLoad().load })
	scaler := &scale.Scaler{
		API: api, HPA: s.cfg.Scale.HPA, Load: shared.Settled, Leads: k.leads, Log: s.log,
		Planned: s.m.planned, ScaleUps: s.m.scaleUps, Errors: s.m.errors.WithLabelValues(errorScale),
	}
	s.floor = shared.Floor
	s.limited = scaler.Limited
	k.tasks = append(k.tasks, scaler.Run)
	return nil
}

func (k *kubernetes) run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, task := range k.tasks {
		group.Go(func() error { return task(ctx) })
	}
	return group.Wait()
}
