package protocol

import "strconv"

// An overloaded edge sends more errors than acknowledgements, so the usual ones are encoded without reflection.

// Field tags of ServerFrame and Error.
const (
	errorTag = 2<<3 | 2

	errorCodeTag      = 1 << 3
	errorNameTag      = 2<<3 | 2
	errorMessageTag   = 3<<3 | 2
	errorTemporaryTag = 4 << 3
	errorRetryTag     = 5 << 3
)

// plain reports whether e is temporary, and has a message but no details.
func (e *Error) plain() bool {
	return e.Code.Temporary() && e.Message != "" && *e == Error{Code: e.Code, Message: e.Message, RetryAfter: e.RetryAfter}
}

func appendPlainError(dst []byte, enc Encoding, id uint64, e *Error) []byte {
	code := uint64(e.Code)
	name := e.Code.Name()
	retry := uint64(max(e.RetryAfter, 0))

	if enc == Proto {
		dst = appendFrameHeader(dst, id, errorTag, numberLen(code)+fieldLen(len(name))+fieldLen(len(e.Message))+numberLen(1)+numberLen(retry))
		dst = appendNumber(dst, errorCodeTag, code)
		dst = appendField(dst, errorNameTag, name)
		dst = appendField(dst, errorMessageTag, e.Message)
		dst = appendNumber(dst, errorTemporaryTag, 1)
		return appendNumber(dst, errorRetryTag, retry)
	}

	dst = strconv.AppendUint(append(dst, `{"id":`...), id, 10)
	dst = strconv.AppendUint(append(dst, `,"error":{"code":`...), code, 10)
	dst = appendJSONString(append(dst, `,"name":`...), name)
	dst = appendJSONString(append(dst, `,"message":`...), e.Message)
	dst = append(dst, `,"temporary":true`...)
	if retry > 0 {
		dst = strconv.AppendUint(append(dst, `,"retry_after_ms":`...), retry, 10)
	}
	return append(dst, "}}\n"...)
}
