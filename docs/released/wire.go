package released

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/types"
	"regexp"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// wire lists what processes and clients of different versions say to each other:
// protobuf messages, services, and codes.
func (t *Tree) wire() ([]string, error) {
	var lines []string
	for _, s := range t.packages {
		scope := s.types.Scope()
		for _, name := range scope.Names() {
			c, ok := scope.Lookup(name).(*types.Const)
			if !ok || !strings.HasSuffix(name, "_rawDesc") { // as protoc-gen-go calls it
				continue
			}
			var file descriptorpb.FileDescriptorProto
			if err := proto.Unmarshal([]byte(constant.StringVal(c.Val())), &file); err != nil {
				return nil, fmt.Errorf("%s of %s: %w", name, s.folder, err)
			}
			lines = append(lines, describe(&file)...)
		}
		lines = append(lines, s.codes()...)
	}
	return lines, nil
}

func describe(file *descriptorpb.FileDescriptorProto) (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	enum := func(within string, e *descriptorpb.EnumDescriptorProto) {
		for _, v := range e.GetValue() {
			add("enum %s.%s %d %s", within, e.GetName(), v.GetNumber(), v.GetName())
		}
	}
	var message func(within string, m *descriptorpb.DescriptorProto)
	message = func(within string, m *descriptorpb.DescriptorProto) {
		name := within + "." + m.GetName()
		add("message %s", name)
		for _, f := range m.GetField() {
			kind := strings.ToLower(strings.TrimPrefix(f.GetType().String(), "TYPE_"))
			if f.GetTypeName() != "" {
				kind = strings.TrimPrefix(f.GetTypeName(), ".")
			}
			if f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED {
				kind = "repeated " + kind
			}
			choice := ""
			if f.OneofIndex != nil && !f.GetProto3Optional() {
				choice = " of " + m.GetOneofDecl()[f.GetOneofIndex()].GetName()
			}
			add("message %s %d %s %s%s", name, f.GetNumber(), f.GetName(), kind, choice)
		}
		for _, n := range m.GetNestedType() {
			message(name, n)
		}
		for _, e := range m.GetEnumType() {
			enum(name, e)
		}
	}
	for _, m := range file.GetMessageType() {
		message(file.GetPackage(), m)
	}
	for _, e := range file.GetEnumType() {
		enum(file.GetPackage(), e)
	}
	for _, s := range file.GetService() {
		for _, m := range s.GetMethod() {
			add("service %s.%s %s(%s) %s", file.GetPackage(), s.GetName(), m.GetName(),
				streamed(m.GetClientStreaming(), m.GetInputType()), streamed(m.GetServerStreaming(), m.GetOutputType()))
		}
	}
	return lines
}

func streamed(is bool, name string) string {
	if is {
		return "stream " + strings.TrimPrefix(name, ".")
	}
	return strings.TrimPrefix(name, ".")
}

// codeName matches the name of a code. It leaves out other texts in tables of codes, such
// as descriptions.
var codeName = regexp.MustCompile(`^[a-z_]+$`)

// codes lists the numbers of protocol.Code with their names, from the table that gives
// a code its name.
func (s *source) codes() (lines []string) {
	for _, f := range s.files {
		ast.Inspect(f, func(n ast.Node) bool {
			table, ok := n.(*ast.CompositeLit)
			if !ok {
				return true
			}
			m, ok := s.info.TypeOf(table).Underlying().(*types.Map)
			if !ok || types.TypeString(m.Key(), nil) != module+"/protocol.Code" || m.Elem().String() != "string" {
				return true
			}
			for _, e := range table.Elts {
				kv, ok := e.(*ast.KeyValueExpr)
				if !ok {
					continue
				}
				name, _ := (&reader{s: s}).text(kv.Value)
				if number := s.info.Types[kv.Key].Value; number != nil && codeName.MatchString(name) {
					lines = append(lines, fmt.Sprintf("code %s %s", number, name))
				}
			}
			return true
		})
	}
	return lines
}
