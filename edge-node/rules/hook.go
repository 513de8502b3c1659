package rules

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/barrage-im/barrage/edge-node/backend"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	maxReason = 256 // bytes; a longer reason is truncated
	// logInterval is the time between log lines about messages without a response.
	logInterval = time.Minute
)

// HookSet is the set's name in findings that come from the hook.
const HookSet = "hook"

// A HookResponse is the hook's response for a message.
type HookResponse struct {
	Action     filter.Action
	Text       []byte // if Action is Mask: the text to send instead; empty: use the text as masked by the edge's rules
	Reason     string
	Categories []string
}

// A checkService makes the calls, in one protocol. Calls may overlap. An error that wraps
// backend.ErrInvalid means that the service has responded.
type checkService interface {
	check(ctx context.Context, req *rpc.CheckRequest) (*rpc.CheckResponse, error)
	Close() error // cancels all calls
}

// A Hook is the client of the moderation hook.
type Hook struct {
	// Set by NewHook, never changed.
	cfg     HookConfig
	service checkService
	calls   *backend.Calls
	log     *slog.Logger
	met     hookMetrics

	complaint rate.Sometimes // limits the log lines about single messages
}

type hookMetrics struct {
	responses [actions]prometheus.Counter
	failures  *prometheus.CounterVec
	seconds   prometheus.Histogram
	open      prometheus.GaugeFunc // 1 while the circuit breaker is open, and no requests are sent
}

// NewHook creates the client, or returns nil if no address is configured. It connects when the first message is
// checked.
func NewHook(cfg HookConfig, m *overload.Manager, log *slog.Logger, reg prometheus.Registerer) (*Hook, error) {
	if cfg.Address == "" {
		return nil, nil
	}
	service, name, err := newService(cfg, log)
	if err != nil {
		return nil, err
	}

	h := &Hook{cfg: cfg, service: service, log: log.With("address", name), complaint: rate.Sometimes{Interval: logInterval}}
	h.calls = backend.NewCalls(backend.Limits{Deadline: cfg.Deadline, InFlight: cfg.InFlight}, h, m)
	if err := h.registerMetrics(reg); err != nil {
		return nil, errors.Join(fmt.Errorf("register metrics of the hook: %w", err), service.Close())
	}
	return h, nil
}

// newService returns the service at the configured address, and its name for the log.
func newService(cfg HookConfig, log *slog.Logger) (service checkService, name string, err error) {
	if !backend.IsURL(cfg.Address) {
		service, err = newGRPCService(cfg, log)
		return service, cfg.Address, err
	}

	u, err := backend.ParseURL("filter.hook.", cfg.Address)
	if err != nil {
		return nil, "", err
	}
	client, err := backend.NewClient("filter.hook", u, cfg.Secret, cfg.InFlight, `{"verdict":"pass"}`, cfg.Network)
	if err != nil {
		return nil, "", err
	}
	return &httpService{client}, client.Name(), nil
}

func (h *Hook) registerMetrics(reg prometheus.Registerer) error {
	responses := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "barrage_filter_hook_answers_total", Help: "Responses of the moderation hook, by verdict."}, []string{"verdict"})
	h.met = hookMetrics{
		failures: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "barrage_filter_hook_failures_total", Help: "Messages that the moderation hook did not answer, by reason."}, []string{"reason"}),
		seconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "barrage_filter_hook_seconds", Help: "Time until the moderation hook answered.", Buckets: prometheus.ExponentialBuckets(500e-6, 3, 9), // to 3.3 s
		}),
		open: h.calls.OpenGauge(prometheus.GaugeOpts{Name: "barrage_filter_hook_open", Help: "1 while requests to the moderation hook are paused because it does not respond."}),
	}

	for i := range actions {
		h.met.responses[i] = responses.WithLabelValues(filter.Action(i).String())
	}
	for _, reason := range backend.Reasons() {
		h.met.failures.WithLabelValues(reason)
	}
	if reg == nil {
		return nil
	}
	return errors.Join(reg.Register(responses), reg.Register(h.met.failures), reg.Register(h.met.seconds), reg.Register(h.met.open))
}

// Close cancels all calls and waits for them. Their callbacks are called.
func (h *Hook) Close() error {
	err := h.service.Close()
	h.calls.Wait()
	return err
}

// Check sends a message to the hook in the background. It returns false if too many calls are waiting. Otherwise it
// calls onDone exactly once, from another goroutine, even if ctx has ended.
func (h *Hook) Check(ctx context.Context, class overload.Class, req *rpc.CheckRequest, onDone func(HookResponse, backend.Outcome)) bool {
	req.DeadlineMs = uint32(h.cfg.Deadline.Milliseconds())
	var response HookResponse
	return h.calls.Go(ctx, overload.Source{Class: class, Room: req.GetRoom()}, func(ctx context.Context) error {
		began := time.Now()
		res, err := h.service.check(ctx, req)
		if err == nil {
			response, err = parseResponse(res)
		}
		if err == nil {
			h.met.seconds.Observe(time.Since(began).Seconds())
			h.met.responses[response.Action].Inc()
		}
		return err
	}, func(o backend.Outcome) { onDone(response, o) })
}

// Wait returns how long a client should wait before it sends a message again that was
// refused because the hook did not respond. It does not block.
func (h *Hook) Wait() time.Duration { return h.calls.RetryAfter() }

// Failed implements backend.Observer.
func (h *Hook) Failed(reason string, err error) {
	h.met.failures.WithLabelValues(reason).Inc()
	if err != nil {
		h.complaint.Do(func() {
			h.log.Warn("no valid answer from the moderation hook; the room's hook policy decides, unless the reason is busy", "reason", reason, "error", err)
		})
	}
}

// Paused implements backend.Observer.
func (h *Hook) Paused(err error) {
	h.log.Error("the moderation hook is not responding; pausing requests to it. Until then each room's hook policy decides", "error", err)
}

// Resumed implements backend.Observer.
func (h *Hook) Resumed() {
	h.log.Info("the moderation hook is responding again")
}

// parseResponse checks and converts a response.
func parseResponse(res *rpc.CheckResponse) (response HookResponse, err error) {
	invalid := func(format string, args ...any) (HookResponse, error) {
		return HookResponse{}, fmt.Errorf("%w: "+format, append([]any{backend.ErrInvalid}, args...)...)
	}

	if response.Action, err = filter.ParseAction(res.GetVerdict()); err != nil {
		return invalid("its verdict is %.40q; use pass, flag, mask, shadow, hold or block", res.GetVerdict())
	}
	if len(res.GetText()) > protocol.MaxMessage {
		return invalid("the text has %d bytes, the limit is %d", len(res.GetText()), protocol.MaxMessage)
	}
	if len(res.GetCategories()) > filter.MaxCategories {
		return invalid("%d categories, the limit is %d", len(res.GetCategories()), filter.MaxCategories)
	}
	for _, c := range res.GetCategories() {
		if len(c) > filter.MaxCategory {
			return invalid("a category has %d bytes, the limit is %d", len(c), filter.MaxCategory)
		}
	}

	if response.Action == filter.Mask {
		response.Text = []byte(res.GetText())
	}
	response.Reason = TruncateText(res.GetReason(), maxReason)
	response.Categories = res.GetCategories()
	return response, nil
}

// TruncateText returns the first n bytes of a text, or fewer so that no character is split in
// half.
func TruncateText(text string, n int) string {
	if len(text) <= n {
		return text
	}
	for n > 0 && !utf8.RuneStart(text[n]) {
		n--
	}
	return text[:n]
}
