package keda

import "google.golang.org/grpc/codes"

// startCounters creates the series at 0, so that Prometheus sees the first failure as an
// increase.
func (s *Server) startCounters() {
	start := func(method string) {
		for _, code := range []codes.Code{codes.OK, codes.InvalidArgument, codes.Unavailable, codes.Canceled} {
			s.requests.WithLabelValues(method, code.String())
		}
	}
	for _, m := range ExternalScaler_ServiceDesc.Methods {
		start(m.MethodName)
	}
	for _, m := range ExternalScaler_ServiceDesc.Streams {
		start(m.StreamName)
	}
}
