package predictor

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	maxArchive     = 1 << 20 // bytes; the limit of a ConfigMap
	archiveTimeout = 10 * time.Second
	costKey        = "connection-cost.json"
)

// configMaps is implemented by lease.Objects.
type configMaps interface {
	EditConfigMap(ctx context.Context, name string, edit func(data map[string][]byte) bool) error
}

// An archive keeps the history in a ConfigMap, where it outlives the pods. Every write includes what was stored
// before, so a predictor that could not read the history cannot erase it. A nil archive does nothing.
type archive struct {
	api    configMaps
	name   string
	source string
	cost   *connectionCost
	leads  func() bool
	log    *slog.Logger
	errors prometheus.Counter

	loaded bool
}

func newArchive(s *service, api configMaps, leads func() bool) *archive {
	return &archive{api: api, name: s.cfg.StateConfigMap, source: s.sourceID(), cost: s.cost, leads: leads, log: s.log, errors: s.m.errors.WithLabelValues(errorState)}
}

// key returns the key of h in the ConfigMap. Each format, source and step has its own key, so a predictor with a
// wrong setting or of another version does not overwrite the existing history.
func (a *archive) key(h *history) string {
	return fmt.Sprintf("history-%.6x.gz", sha256.Sum256(fmt.Append(nil, snapshotMagic, a.source, h.step)))
}

// pending reports whether the stored history has not been read yet.
func (a *archive) pending() bool { return a != nil && !a.loaded }

// sync fills the gaps of h with the stored samples. With save, the leader then stores h. It returns false after an error.
func (a *archive) sync(ctx context.Context, h *history, save bool) bool {
	if a == nil {
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, archiveTimeout)
	defer cancel()
	var loadErr, sizeErr error
	// The callback returns whether data must be written back.
	err := a.api.EditConfigMap(ctx, a.name, func(data map[string][]byte) bool {
		loadErr = errors.Join(a.load(data[a.key(h)], h), a.cost.restore(data[costKey]))
		a.loaded = true
		if !save || !a.leads() {
			return false
		}
		sizeErr = a.put(data, h)
		return sizeErr == nil
	})

	if err := errors.Join(err, loadErr, sizeErr); err != nil {
		a.errors.Inc()
		a.log.Warn("could not read or save the history; check state_config_map and the predictor's Role", "config_map", a.name, "error", err)
		return false
	}
	return true
}

func (a *archive) load(packed []byte, h *history) error {
	if packed == nil {
		if !a.loaded {
			a.log.Info("no stored history for this source and step yet", "config_map", a.name)
		}
		return nil
	}

	var plain []byte
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err == nil {
		plain, err = io.ReadAll(io.LimitReader(r, int64(maxSnapshot)))
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errSnapshot, err)
	}
	stored, err := decodeHistory(plain, a.source, h.step, h.inputs())
	if err != nil {
		return err
	}

	h.merge(stored, !a.loaded) // at the first load, the stored samples take precedence, because h may contain only the seed
	if !a.loaded {
		a.log.Info("stored history", "config_map", a.name, "steps", stored.samples(), "until", stored.next)
	}
	return nil
}

// put adds h to data. Other histories stay as long as they fit.
func (a *archive) put(data map[string][]byte, h *history) error {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write(h.encode(a.source)) // a Buffer does not fail
	_ = w.Close()

	ownKey := a.key(h)
	data[ownKey] = packed.Bytes()
	data[costKey] = a.cost.encode()
	size := len(data[ownKey]) + len(data[costKey])
	if size > maxArchive {
		return fmt.Errorf("the history has %d bytes, but a ConfigMap can store only %d; lower history, or raise step", size, maxArchive)
	}

	for _, key := range slices.Sorted(maps.Keys(data)) {
		switch {
		case key == ownKey || key == costKey:
		case size+len(data[key]) <= maxArchive:
			size += len(data[key])
		default:
			a.log.Warn("removing the history of another source or step, because the ConfigMap is full", "config_map", a.name, "key", key)
			delete(data, key)
		}
	}
	return nil
}
