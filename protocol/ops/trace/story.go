package trace

import (
	"cmp"
	"encoding/hex"
	"slices"
	"time"

	common "go.opentelemetry.io/proto/otlp/common/v1"
	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Part is a span in a form for people and scripts.
type Part struct {
	Trace      string         `json:"trace"`
	Span       string         `json:"span"`
	Parent     string         `json:"parent,omitempty"`
	Name       string         `json:"name"`
	Node       string         `json:"node"`
	Region     string         `json:"region,omitempty"`
	Start      time.Time      `json:"start"`
	End        time.Time      `json:"end"`
	Error      string         `json:"error,omitempty"`
	Attributes map[string]any `json:"attributes,omitempty"`
	Events     []PartEvent    `json:"events,omitempty"`
}

// A PartEvent is an event of a Part.
type PartEvent struct {
	Name string    `json:"name"`
	Time time.Time `json:"time"`
}

// Story decodes spans that core nodes have stored, ordered by trace and time. It leaves
// out damaged spans.
func Story(spans []*rpc.Span) []Part {
	parts := []Part{}
	for _, s := range spans {
		data := &otlp.ResourceSpans{}
		if proto.Unmarshal(s.GetData(), data) != nil {
			continue
		}
		process := values(data.GetResource().GetAttributes())
		for _, scope := range data.GetScopeSpans() {
			for _, span := range scope.GetSpans() {
				parts = append(parts, part(span, process))
			}
		}
	}

	// Traces are ordered by the start of their earliest span.
	traceStarts := map[string]time.Time{}
	for i := range parts {
		if at, ok := traceStarts[parts[i].Trace]; !ok || parts[i].Start.Before(at) {
			traceStarts[parts[i].Trace] = parts[i].Start
		}
	}

	slices.SortStableFunc(parts, func(a, b Part) int {
		return cmp.Or(traceStarts[a.Trace].Compare(traceStarts[b.Trace]), cmp.Compare(a.Trace, b.Trace), a.Start.Compare(b.Start), cmp.Compare(a.Span, b.Span))
	})
	return slices.CompactFunc(parts, func(a, b Part) bool { return a.Trace == b.Trace && a.Span == b.Span })
}

func part(s *otlp.Span, process map[string]any) Part {
	node, _ := process[attrInstance].(string)
	region, _ := process[attrRegion].(string)
	p := Part{
		Trace:      hex.EncodeToString(s.GetTraceId()),
		Span:       hex.EncodeToString(s.GetSpanId()),
		Parent:     hex.EncodeToString(s.GetParentSpanId()),
		Name:       s.GetName(),
		Node:       node,
		Region:     region,
		Start:      at(s.GetStartTimeUnixNano()),
		End:        at(s.GetEndTimeUnixNano()),
		Attributes: values(s.GetAttributes()),
	}
	if s.GetStatus().GetCode() == otlp.Status_STATUS_CODE_ERROR {
		p.Error = cmp.Or(s.GetStatus().GetMessage(), "failed")
	}
	for _, e := range s.GetEvents() {
		p.Events = append(p.Events, PartEvent{e.GetName(), at(e.GetTimeUnixNano())})
	}
	return p
}

func at(nano uint64) time.Time { return time.Unix(0, int64(nano)).UTC() }

func values(list []*common.KeyValue) map[string]any {
	all := map[string]any{}
	for _, kv := range list {
		switch v := kv.GetValue().GetValue().(type) {
		case *common.AnyValue_StringValue:
			all[kv.GetKey()] = v.StringValue
		case *common.AnyValue_IntValue:
			all[kv.GetKey()] = v.IntValue
		case *common.AnyValue_BoolValue:
			all[kv.GetKey()] = v.BoolValue
		}
	}
	return all
}
