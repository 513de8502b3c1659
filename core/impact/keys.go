package impact

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxListBytes bounds the text of one list, so that maxEffects effects fit into a response.
const maxListBytes = 400

// changedKeys returns every key in which two effective policies differ, except the pattern. It reads the keys from the
// schema, so a new one needs no code here.
func changedKeys(old, next *rpc.Policy) (changes []*rpc.KeyChange) {
	fields := old.ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		from := old.ProtoReflect().Get(field)
		to := next.ProtoReflect().Get(field)
		if field.Name() == "pattern" || from.Equal(to) {
			continue
		}

		change := &rpc.KeyChange{Key: string(field.Name())}
		if field.IsList() {
			change.From = abbreviateList(from.List(), to.List())
			change.To = abbreviateList(to.List(), from.List())
		} else {
			change.From = formatValue(from)
			change.To = formatValue(to)
		}
		changes = append(changes, change)
	}
	return changes
}

// abbreviateList formats a list. Of a long one, it shows only the first elements that the other list lacks.
func abbreviateList(list, other protoreflect.List) string {
	if text := formatValue(protoreflect.ValueOfList(list)); len(text) <= maxListBytes {
		return text
	}

	var shown []string
	size := 0
	others := formatElements(other)
	for _, element := range formatElements(list) {
		if !slices.Contains(others, element) && size+len(element) <= maxListBytes {
			shown = append(shown, element)
			size += len(element)
		}
	}
	if omitted := list.Len() - len(shown); omitted > 0 {
		shown = append(shown, fmt.Sprintf("%d not shown", omitted))
	}
	return "[" + strings.Join(shown, ", ") + "]"
}

func formatValue(value protoreflect.Value) string {
	switch v := value.Interface().(type) {
	case string:
		if v == "" {
			return "unset"
		}
		return strconv.Quote(v)
	case protoreflect.List:
		if v.Len() == 0 { // for some keys, that selects a built-in list
			return "unset"
		}
		return "[" + strings.Join(formatElements(v), ", ") + "]"
	case protoreflect.Message:
		return formatMessage(v)
	default:
		return fmt.Sprint(v)
	}
}

func formatElements(list protoreflect.List) (texts []string) {
	for i := range list.Len() {
		texts = append(texts, formatValue(list.Get(i)))
	}
	return texts
}

func formatMessage(message protoreflect.Message) string {
	var members []string
	fields := message.Descriptor().Fields()
	for i := range fields.Len() {
		if field := fields.Get(i); message.Has(field) {
			members = append(members, fmt.Sprintf("%s: %s", field.Name(), formatValue(message.Get(field))))
		}
	}
	return "{" + strings.Join(members, ", ") + "}"
}
