package config

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/human"
)

// A Flag describes one key of a struct as a flag.
type Flag struct {
	Name    string // without dashes
	Short   string // one letter, or ""
	Value   string // the kind of value, such as DURATION; "" for a switch
	Help    string
	Default string            // for people; "" if it is empty or false
	Section string            // the first part of a nested key
	Tag     reflect.StructTag // of the struct's field
	Hidden  bool              // it is parsed, but never suggested
}

// Flags describes the keys of opts, a pointer to a struct that contains the defaults. The
// struct tag value replaces the name of the kind of value, as in value:"DIR".
func Flags(opts any) (flags []Flag) {
	for _, f := range fieldsOf(opts) {
		flag := Flag{Name: f.flag(), Short: f.tag.Get("short"), Value: f.kindName(), Help: f.tag.Get("help"), Tag: f.tag}
		if section, _, nested := strings.Cut(f.key, "."); nested {
			flag.Section = section
		}
		if d, ok := f.value.Interface().(time.Duration); ok && d != 0 {
			flag.Default = human.Duration(d)
		} else if text := f.text(); !f.value.IsZero() && text != "[]" && text != "{}" {
			flag.Default = text
		}
		flags = append(flags, flag)
	}
	return flags
}

func (f field) kindName() string {
	switch t := f.value.Type(); {
	case f.tag.Get("value") != "":
		return f.tag.Get("value")
	case f.secret:
		return "FILE"
	case t == durationType:
		return "DURATION"
	case t == bytesType:
		return "SIZE"
	case f.isBool():
		return ""
	case f.list():
		return "A,B"
	case t.Kind() == reflect.Slice, t.Kind() == reflect.Map && t.Elem().Kind() == reflect.Struct:
		return "YAML"
	case t.Kind() == reflect.Map:
		return "K=V,K=V"
	case f.value.CanInt() || f.value.CanUint() || f.value.CanFloat():
		return "NUMBER"
	}
	return "TEXT"
}

// Given has the values of the flags on a command line, by name.
type Given map[string][]string

// ErrHelp is the error of Parse for -h and --help.
var ErrHelp = errors.New("help requested")

// Parse accepts --name=value, --name value and, for switches, --name. Flags and other
// arguments may be mixed. After -- all arguments are taken literally.
func Parse(flags []Flag, args []string) (given Given, rest []string, err error) {
	isSwitch := map[string]bool{}
	longNames := map[string]string{} // by short name
	var names, suggestions []string
	for _, f := range flags {
		isSwitch[f.Name] = f.Value == ""
		names = append(names, f.Name)
		if !f.Hidden {
			suggestions = append(suggestions, f.Name)
		}
		if f.Short != "" {
			longNames[f.Short] = f.Name
		}
	}

	given = Given{}
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if arg == "--" {
			return given, append(rest, args[i+1:]...), nil
		}
		if len(arg) < 2 || arg[0] != '-' {
			rest = append(rest, arg)
			continue
		}

		name, value, hasValue := strings.Cut(strings.TrimPrefix(arg[1:], "-"), "=")
		if name == "h" || name == "help" {
			return nil, nil, ErrHelp
		}
		if full, ok := longNames[name]; ok && arg[1] != '-' {
			name = full
		}
		if _, known := isSwitch[name]; !known && arg == "-ojson" { // as kubectl accepts it
			name = "output"
			value = "json"
			hasValue = true
		}

		// isSwitch has an entry for every flag. A secret such as "key" only has the flag --key-file.
		boolean, known := isSwitch[name]
		_, secret := isSwitch[name+"-file"]
		switch similar := Nearest(name, suggestions); {
		case !known && secret:
			return nil, nil, fmt.Errorf("--%s is a secret, and other users can read command lines: put it into a file and use --%s-file", name, name)
		case !known && similar != "":
			return nil, nil, fmt.Errorf("unknown flag --%s; did you mean --%s?", name, similar)
		case !known && len(rest) > 0 && arg[1] != '-': // user ids may begin with -
			return nil, nil, fmt.Errorf("unknown flag %s; if it is an argument, write -- before it, after all flags", arg)
		case !known:
			flag, _, _ := strings.Cut(arg, "=")
			return nil, nil, fmt.Errorf("unknown flag %s", flag)
		case hasValue: // as in --name=value
		case boolean:
			value = "true"
		case i+1 < len(args) && isFlag(args[i+1], names):
			return nil, nil, fmt.Errorf("--%s needs a value, but a flag follows it; if that is the value, write --%[1]s=%s", name, args[i+1])
		case i+1 < len(args):
			i++
			value = args[i]
		default:
			return nil, nil, fmt.Errorf("--%s needs a value", name)
		}
		given[name] = append(given[name], value)
	}
	return given, rest, nil
}

func isFlag(arg string, names []string) bool {
	name, _, _ := strings.Cut(arg, "=")
	name, dashes := strings.CutPrefix(name, "--")
	return dashes && slices.Contains(names, name)
}

// Set fills opts from flags alone, and validates it as Load does. It is for commands that
// are not servers, so it also refuses what Warnings describes.
func Set(opts any, given Given) error {
	fields := fieldsOf(opts)
	problems := append(loadFlags(fields, given, Origins{}), checkFlagPairs(fields, given)...)
	if len(problems) == 0 {
		problems = validate(reflect.ValueOf(opts), "")
	}
	return errors.Join(problems...)
}

// SetLeniently is Set for commands that were released with the rules of package flag. A
// flag may be repeated, and is then set to each value in turn. A switch may also be
// written as 1 or 0, and an integer as in Go, such as 10_000.
func SetLeniently(opts any, given Given) error {
	fields := fieldsOf(opts)
	if err := errors.Join(checkFlagPairs(fields, given)...); err != nil {
		return err
	}

	for _, f := range fields {
		for _, text := range given[f.flag()] {
			if b, err := strconv.ParseBool(text); err == nil && f.isBool() {
				text = strconv.FormatBool(b)
			} else if n, err := strconv.ParseInt(text, 0, 64); err == nil && f.value.Kind() == reflect.Int {
				text = strconv.FormatInt(n, 10)
			}
			if err := errors.Join(loadFlags([]field{f}, Given{f.flag(): {text}}, Origins{})...); err != nil {
				return err
			}
		}
	}
	return Set(opts, nil)
}
