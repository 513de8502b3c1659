package released

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/barrage-im/barrage/protocol"
)

// highestCode is the highest close code of WebSocket. Codes of errors are lower.
const highestCode = 4999

// wire lists what processes and clients of different versions say to each other: codes,
// protobuf messages and services.
func wire() (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	for code := range protocol.Code(highestCode + 1) {
		// Numbers that are not assigned have a name such as "code_123".
		if !strings.HasPrefix(code.Name(), "code_") {
			add("code %d %s", code, code.Name())
		}
	}

	for file := range protoregistry.GlobalFiles.RangeFiles {
		if name := string(file.Package()); !strings.HasPrefix(name, "barrage.") && name != "externalscaler" {
			continue
		}
		lines = append(lines, declared(file.Messages(), file.Enums())...)
		for _, s := range elements(file.Services()) {
			for _, m := range elements(s.Methods()) {
				stream := map[bool]string{true: "stream "}
				add("service %s %s(%s%s) %s%s", s.FullName(), m.Name(),
					stream[m.IsStreamingClient()], m.Input().FullName(), stream[m.IsStreamingServer()], m.Output().FullName())
			}
		}
	}
	return lines
}

func declared(messages protoreflect.MessageDescriptors, enums protoreflect.EnumDescriptors) (lines []string) {
	for _, e := range elements(enums) {
		for _, v := range elements(e.Values()) {
			lines = append(lines, fmt.Sprintf("enum %s %d %s", e.FullName(), v.Number(), v.Name()))
		}
	}

	for _, m := range elements(messages) {
		lines = append(lines, "message "+string(m.FullName()))
		for _, f := range elements(m.Fields()) {
			kind := f.Kind().String()
			if f.Message() != nil {
				kind = string(f.Message().FullName())
			} else if f.Enum() != nil {
				kind = string(f.Enum().FullName())
			}
			if f.Cardinality() == protoreflect.Repeated {
				kind = "repeated " + kind
			}
			if choice := f.ContainingOneof(); choice != nil && !choice.IsSynthetic() {
				kind += " of " + string(choice.Name())
			}
			lines = append(lines, fmt.Sprintf("message %s %d %s %s", m.FullName(), f.Number(), f.Name(), kind))
		}

		lines = append(lines, declared(m.Messages(), m.Enums())...)
	}
	return lines
}

type descriptors[T any] interface {
	Len() int
	Get(int) T
}

func elements[T any](list descriptors[T]) (all []T) {
	for i := range list.Len() {
		all = append(all, list.Get(i))
	}
	return all
}
