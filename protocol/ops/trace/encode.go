package trace

import (
	"cmp"
	"maps"
	"slices"

	common "go.opentelemetry.io/proto/otlp/common/v1"
	otlpresource "go.opentelemetry.io/proto/otlp/resource/v1"
	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// A source describes the process that spans come from.
type source struct {
	resource *otlpresource.Resource
	scope    *common.InstrumentationScope
}

// Attributes of a process that Story reads again.
const (
	attrService  = "service.name"
	attrInstance = "service.instance.id"
	attrVersion  = "service.version"
	attrRegion   = "barrage.region"
)

// resource describes the process. The OTEL_ variables override o.
func resource(o Options, s settings) source {
	all := map[string]string{attrService: o.Service, attrInstance: o.Instance, attrVersion: o.Version, attrRegion: o.Region}
	all["telemetry.sdk.name"] = "barrage"
	all["telemetry.sdk.language"] = "go"
	all["telemetry.sdk.version"] = o.Version
	maps.Copy(all, s.attributes)
	all[attrService] = cmp.Or(s.service, all[attrService])

	out := source{&otlpresource.Resource{}, &common.InstrumentationScope{Name: "github.com/barrage-im/barrage/protocol/ops/trace", Version: o.Version}}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if all[name] != "" {
			out.resource.Attributes = append(out.resource.Attributes, attribute(name, all[name]))
		}
	}
	return out
}

func (f source) wrap(spans ...*otlp.Span) *otlp.ResourceSpans {
	return &otlp.ResourceSpans{Resource: f.resource, ScopeSpans: []*otlp.ScopeSpans{{Scope: f.scope, Spans: spans}}}
}

// encodeForCollector encodes a batch for a collector. TracesData has the same encoding as the request of
// OTLP's TraceService.
func (f source) encodeForCollector(spans []*Span, includeRoomNames bool) *otlp.TracesData {
	list := make([]*otlp.Span, 0, len(spans))
	for _, s := range spans {
		out := s.out
		if includeRoomNames && s.Room != "" {
			out = proto.Clone(out).(*otlp.Span) // the other outlet may be reading the original
			out.Attributes = append(out.Attributes, attribute(AttrRoom, s.Room))
		}
		list = append(list, out)
	}
	return &otlp.TracesData{ResourceSpans: []*otlp.ResourceSpans{f.wrap(list...)}}
}

// encodeForCore encodes a batch for a core node, which stores the spans one by one.
func (f source) encodeForCore(spans []*Span) *rpc.Spans {
	out := &rpc.Spans{}
	for _, s := range spans {
		data, err := proto.Marshal(f.wrap(s.out))
		if err != nil {
			continue // an error text in the span is not valid UTF-8
		}
		out.Spans = append(out.Spans, &rpc.Span{Trace: s.Trace[:], Room: s.Room, Seq: s.Seq, Data: data})
	}
	return out
}
