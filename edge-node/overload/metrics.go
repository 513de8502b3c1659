package overload

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
)

func (m *Manager) register(reg prometheus.Registerer) error {
	shed := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "barrage_edge_shed_total", Help: "Work that was rejected or skipped because of overload, by class and reason.",
	}, []string{"class", "reason"})
	busy := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barrage_edge_overloaded", Help: "1 while this edge is short of CPU time or memory, and sends new clients to other edges.",
	}, func() float64 {
		if m.Busy() {
			return 1
		}
		return 0
	})
	errs := []error{reg.Register(shed), reg.Register(busy)}
	for class := range numClasses {
		for reason := range numReasons {
			m.shed[class][reason] = shed.WithLabelValues(class.String(), reason.String())
		}
		errs = append(errs, reg.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "barrage_edge_queue_delay_seconds", Help: "How long the next work has waited for the CPU, by class.",
			ConstLabels: prometheus.Labels{"class": class.String()},
		}, func() float64 { return m.Delay(class).Seconds() })))
	}
	return errors.Join(errs...)
}
