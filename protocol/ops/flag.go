package ops

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
)

var errHelp = errors.New("help requested")

// Flags fills opts, a pointer to a struct like Load's, from flags alone. It is for client
// commands. usage is the first line of the help, such as "room show [flags] ROOM". rest
// are the arguments that are not flags. The errors are those of Load.
func Flags(usage string, opts any, args []string) (rest []string, err error) {
	return fillFromFlags(usage, "", opts, args, loadFlags)
}

// LenientFlags is Flags for commands that were released with the rules of package flag. A
// flag may be repeated, and is then set to each value in turn. A boolean may also be
// written as 1 or 0, and an integer as in Go, such as 10_000. about is the help text
// before the flags. Arguments that are not flags are refused.
func LenientFlags(usage, about string, opts any, args []string) error {
	rest, err := fillFromFlags(usage, about, opts, args, loadLeniently)
	if len(rest) > 0 {
		return Usagef("%q is not a flag; usage: barrage %s", rest[0], usage)
	}
	return err
}

func loadLeniently(fields []field, flags map[string][]string, origins Origins) (problems []error) {
	for _, f := range fields {
		for _, text := range flags[f.flag()] {
			if b, err := strconv.ParseBool(text); err == nil && f.isBool() {
				text = strconv.FormatBool(b)
			} else if n, err := strconv.ParseInt(text, 0, 64); err == nil && f.value.Kind() == reflect.Int {
				text = strconv.FormatInt(n, 10)
			}
			problems = append(problems, loadFlags(fields, map[string][]string{f.flag(): {text}}, origins)...)
		}
	}
	return problems
}

func fillFromFlags(usage, about string, opts any, args []string, load func([]field, map[string][]string, Origins) []error) ([]string, error) {
	fields := fieldsOf(opts)
	flags, rest, err := parseFlags(fields, args)
	if errors.Is(err, errHelp) {
		var b strings.Builder
		fmt.Fprintf(&b, "Usage: barrage %s\n\n%s", usage, about)
		appendHelp(&b, fields)
		return nil, &HelpRequested{b.String()}
	}
	var problems []error
	if err != nil {
		problems = []error{err}
	} else if problems = load(fields, flags, Origins{}); len(problems) == 0 {
		problems = validate(reflect.ValueOf(opts), "")
	}
	if len(problems) > 0 {
		return nil, &UsageError{errors.Join(append(problems, fmt.Errorf("usage: barrage %s", usage))...)}
	}
	return rest, nil
}

// Unlimited allows any number of Arguments.
const Unlimited = math.MaxInt

// Arguments is Flags for a command that limits the number of its other arguments: least
// is the minimum, and most the maximum.
func Arguments(usage string, opts any, args []string, least, most int) ([]string, error) {
	rest, err := Flags(usage, opts, args)
	if err == nil && (len(rest) < least || len(rest) > most) {
		err = Usagef("usage: barrage %s", usage)
	}
	return rest, err
}

// parseFlags accepts --name=value, --name value and, for booleans, --name. Flags and
// other arguments may be mixed; after -- all arguments are taken literally.
func parseFlags(fields []field, args []string) (flags map[string][]string, rest []string, err error) {
	isBool := map[string]bool{}
	long := map[string]string{} // by short name
	var names []string
	for _, f := range fields {
		isBool[f.flag()] = f.isBool()
		names = append(names, f.flag())
		if f.short != "" {
			long[f.short] = f.flag()
		}
	}
	flags = map[string][]string{}
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if arg == "--" {
			return flags, append(rest, args[i+1:]...), nil
		}
		if len(arg) < 2 || arg[0] != '-' {
			rest = append(rest, arg)
			continue
		}
		name, value, hasValue := strings.Cut(strings.TrimPrefix(arg[1:], "-"), "=")
		if name == "h" || name == "help" {
			return nil, nil, errHelp
		}
		if full, ok := long[name]; ok && arg[1] != '-' {
			name = full
		}
		boolean, known := isBool[name]
		_, secret := isBool[name+"-file"]
		switch {
		case !known && secret:
			return nil, nil, fmt.Errorf("--%s is a secret, and other users can read command lines: put it into a file and use --%s-file", name, name)
		case !known && len(rest) > 0 && Nearest(name, names) == "": // user ids may begin with -
			return nil, nil, fmt.Errorf("unknown flag %s; if it is an argument, write -- before it, after all flags", arg)
		case !known:
			return nil, nil, fmt.Errorf("unknown flag --%s%s", name, suggestFlag(name, names))
		case hasValue:
		case boolean:
			value = "true"
		case i+1 < len(args):
			i++
			value = args[i]
		default:
			return nil, nil, fmt.Errorf("--%s needs a value", name)
		}
		flags[name] = append(flags[name], value)
	}
	return flags, rest, nil
}

// suggestFlag returns "; did you mean --x?" if one of the flags has a similar name.
func suggestFlag(word string, names []string) string {
	if best := Nearest(word, names); best != "" {
		return fmt.Sprintf("; did you mean --%s?", best)
	}
	return ""
}

func helpText(name string, fields []field) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Usage: barrage %s [flags]\n\n", name)
	b.WriteString("Each flag may also be a key of the YAML file given by --config, or a variable\n")
	fmt.Fprintf(&b, "such as %s for --%s. Flags win over variables,\nvariables over the file.\n\n", sample(fields).env(), sample(fields).flag())
	appendHelp(&b, fields)
	return b.String()
}

func appendHelp(b *strings.Builder, fields []field) {
	for _, f := range fields {
		short := ""
		if f.short != "" {
			short = "-" + f.short + ", "
		}
		fmt.Fprintf(b, "  %s\n", strings.TrimSpace(short+"--"+f.flag()+" "+f.kindName()))
		help := f.help
		if shown := f.text(); shown != "" && shown != "[]" && shown != "{}" && shown != "false" {
			help = strings.TrimSpace(help + " (default " + shown + ")")
		}
		if help != "" {
			fmt.Fprintf(b, "        %s\n", help)
		}
	}
}

// sample returns a key that serves as the example in the help text.
func sample(fields []field) field {
	for _, f := range fields {
		if strings.Contains(f.key, ".") && !f.secret {
			return f
		}
	}
	return fields[0] // --config always exists
}

func (f field) kindName() string {
	switch t := f.value.Type(); {
	case f.secret, f.key == "config":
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
