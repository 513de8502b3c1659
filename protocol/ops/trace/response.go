package trace

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	rpcstatus "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// This file reads a collector's responses, by the sections "Partial Success", "Failures" and "Throttling" of OTLP.

// A remarkError is the response of a receiver that has taken a batch, but has rejected some of its spans or warns.
type remarkError struct {
	rejected int
	reason   string
}

func (e remarkError) Error() string { return fmt.Sprintf("%.300s", e.reason) }

// A throttledError is the response of a receiver that wants no request for some time.
type throttledError struct {
	error
	wait time.Duration
}

// Field numbers of OTLP's ExportTraceServiceResponse, and of the ExportTracePartialSuccess in it.
const (
	partialSuccessField = 1

	rejectedSpansField = 1
	errorMessageField  = 2
)

// readSuccess returns the remark in an ExportTraceServiceResponse, or nil. It decodes the message by hand,
// because importing the generated code would link an HTTP gateway into the program.
func readSuccess(response []byte) error {
	_, partial := field(response, partialSuccessField)
	rejected, _ := field(partial, rejectedSpansField)
	_, reason := field(partial, errorMessageField)
	if int64(rejected) <= 0 && len(reason) == 0 {
		return nil
	}
	return remarkError{max(0, int(rejected)), string(reason)}
}

// field returns the value of a field of a message, which is a number or bytes.
func field(message []byte, wanted protowire.Number) (number uint64, bytes []byte) {
	for len(message) > 0 {
		id, kind, size := protowire.ConsumeField(message)
		if size < 0 {
			break
		}
		_, _, tagSize := protowire.ConsumeTag(message)
		if id == wanted && kind == protowire.VarintType {
			number, _ = protowire.ConsumeVarint(message[tagSize:])
		} else if id == wanted && kind == protowire.BytesType {
			bytes, _ = protowire.ConsumeBytes(message[tagSize:])
		}
		message = message[size:]
	}
	return number, bytes
}

// readHTTP classifies an HTTP response. It returns nil or a remarkError if the batch was accepted, and wraps ErrRefused
// if a retry would not help. After any other error, the batch may be sent again.
func readHTTP(res *http.Response, body []byte) error {
	isProto := strings.HasPrefix(res.Header.Get("Content-Type"), contentType)
	if res.StatusCode/100 == 2 {
		if !isProto {
			return nil
		}
		return readSuccess(body)
	}

	reason := strings.TrimSpace(string(body)) // of a proxy, perhaps
	if s := new(rpcstatus.Status); isProto && proto.Unmarshal(body, s) == nil {
		reason = s.GetMessage()
	}
	err := fmt.Errorf("the collector answered %s: %.300q", res.Status, reason)
	// OTLP allows a retry only after 429, 502, 503 and 504.
	if res.StatusCode != http.StatusTooManyRequests && (res.StatusCode < 502 || res.StatusCode > 504) {
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}

	after := res.Header.Get("Retry-After")
	if seconds, parseErr := strconv.ParseUint(after, 10, 31); parseErr == nil {
		return throttledError{err, time.Duration(seconds) * time.Second}
	}
	if at, parseErr := http.ParseTime(after); parseErr == nil {
		return throttledError{err, time.Until(at)}
	}
	return err
}

// readGRPC classifies the error of a call. It returns a throttledError, whose wait may be 0, if the batch may be sent
// again. Otherwise it wraps ErrRefused.
func readGRPC(err error) error {
	s := status.Convert(err)
	var retry *errdetails.RetryInfo
	for _, detail := range s.Details() {
		if info, ok := detail.(*errdetails.RetryInfo); ok {
			retry = info
		}
	}

	switch s.Code() {
	case codes.Canceled, codes.DeadlineExceeded, codes.Aborted, codes.OutOfRange, codes.Unavailable, codes.DataLoss:
		// OTLP allows a retry after these.
	case codes.ResourceExhausted:
		if retry == nil { // the batch may be too large
			return fmt.Errorf("%w: %w", ErrRefused, err)
		}
	default:
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}
	return throttledError{err, retry.GetRetryDelay().AsDuration()}
}
