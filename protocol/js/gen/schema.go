package main

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/barrage-im/barrage/protocol/wire"
)

// schema is the table with which the SDK converts JSON frames to binary ones and back.
func schema() string {
	var b strings.Builder
	b.WriteString(header("protocol/wire/wire.proto"))
	b.WriteString("export type Field = [name: string, type: string, label?: \"repeated\" | \"optional\"];\n\n")
	b.WriteString("/** The fields of each message, by number. */\n")
	b.WriteString("export const schema: Record<string, Record<number, Field>> = {\n")
	messages := wire.File_protocol_wire_wire_proto.Messages()
	for i := range messages.Len() {
		message := messages.Get(i)
		fields := message.Fields()
		if fields.Len() == 0 {
			fmt.Fprintf(&b, "  %s: {},\n", message.Name())
			continue
		}
		fmt.Fprintf(&b, "  %s: {\n", message.Name())
		for j := range fields.Len() {
			field := fields.Get(j)
			fmt.Fprintf(&b, "    %d: [%s],\n", field.Number(), schemaEntry(field))
		}
		b.WriteString("  },\n")
	}
	b.WriteString("};\n")
	return b.String()
}

func schemaEntry(field protoreflect.FieldDescriptor) string {
	if field.IsPacked() || field.IsMap() {
		panic("webtransport-codec.ts supports neither maps nor lists of numbers: " + string(field.FullName()))
	}
	kind := field.Kind().String()
	if message := field.Message(); message != nil {
		kind = string(message.Name())
	}
	entry := fmt.Sprintf("%q, %q", field.Name(), kind)
	switch {
	case field.IsList():
		entry += `, "repeated"`
	case field.HasOptionalKeyword():
		entry += `, "optional"`
	}
	return entry
}
