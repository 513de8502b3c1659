// Package config fills a struct from flags, variables and a YAML file, and records where each
// value came from. It also reads the other YAML files that users write.
package config

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/format/textfile"
)

const (
	envPrefix = "BARRAGE_"
	// maxConfigFile and maxSecretFile bound the files that are read, in bytes. With a
	// wrong path the process should report an error, not fill its memory.
	maxConfigFile = 1 << 20
	maxSecretFile = 64 << 10
)

// Origins says where the value of each key, such as "limits.frame", came from: "default",
// "config.yaml:12", "BARRAGE_LIMITS_FRAME" or "--limits-frame".
type Origins map[string]string

// FileFlag names the YAML file of Load.
var FileFlag = Flag{Name: "config", Short: "f", Value: "FILE", Help: "YAML file with any of these keys", Tag: `env:"BARRAGE_CONFIG"`}

// ClusterVariables tell commands which cluster to call. Operators export them in the shells that also start servers,
// so Load never reports them as unknown.
var ClusterVariables = []string{"BARRAGE_CORE_SERVER", "BARRAGE_OPERATOR_TLS", "BARRAGE_ADMIN_API", "BARRAGE_ADMIN_TOKEN_FILE"}

// Load fills cfg, a pointer to a struct that already contains the defaults. Flags override
// the environment, the environment overrides the YAML file named by --config or
// BARRAGE_CONFIG, and the file overrides the defaults. args are the command's arguments
// and environ is os.Environ(). rest are the arguments that are not flags.
//
// Keys are the fields' yaml tags; a field without the tag is not part of the
// configuration. A nested struct is a section: its key k is section.k in messages,
// --section-k as a flag and BARRAGE_SECTION_K in the environment. The struct tag help
// documents a field, and short gives its flag a letter. Lists may be given as a,b and
// maps as k=v,k=v; other lists are given as YAML. A Secret has no flag, because other
// users of the machine can read command lines. It comes from BARRAGE_…, from the file
// named by BARRAGE_…_FILE or --…-file, or from the YAML file. The exception is a struct
// with its own key …_file beside the secret: the command then reads that file itself, and
// the secret has a flag.
//
// Load never guesses. It reports all errors at once, with file and line where possible:
// unknown and repeated keys, durations without a unit, negative numbers, and BARRAGE_
// variables in cfg's sections that match no key. If there are none, it calls the
// Validate() error method of each section that has one, and then that of cfg. If only a
// Validate method failed, cfg is filled, and origins and rest are returned with the error.
func Load(cfg any, args, environ []string) (origins Origins, rest []string, err error) {
	given, rest, err := Parse(append(Flags(cfg), FileFlag), args)
	if err == nil {
		origins, err = Fill(cfg, given, environ)
	}
	return origins, rest, err
}

// Fill fills and validates cfg by the rules of Load, but takes flags that Parse has already read.
func Fill(cfg any, flags Given, environ []string) (Origins, error) {
	fields := fieldsOf(cfg)
	origins := Origins{}
	for _, f := range fields {
		origins[f.key] = "default"
	}

	// Find the path of the YAML file first. --config overrides BARRAGE_CONFIG.
	var file struct {
		Path string `yaml:"config"`
	}
	pathFields := fieldsOf(&file)
	env := environment(environ)
	file.Path = env[envPrefix+"CONFIG"]
	problems := loadFlags(pathFields, flags, Origins{})

	// Each source overrides the ones before it.
	if file.Path != "" {
		problems = append(problems, loadFile(file.Path, cfg, origins)...)
	}
	problems = append(problems, loadEnv(fields, env, origins)...)
	problems = append(problems, loadFlags(fields, flags, origins)...)
	if len(problems) > 0 {
		return nil, errors.Join(problems...)
	}

	return origins, errors.Join(validate(reflect.ValueOf(cfg), "")...)
}

// Check validates the configuration of a process that runs elsewhere, by the rules of Load. text is the content of
// its YAML file. The errors name keys, but no lines.
func Check(cfg any, text []byte, environ []string) error {
	if err := errors.Join(decode("", text, cfg, nil, nil)...); err != nil {
		return err
	}
	_, err := Fill(cfg, nil, environ)
	return err
}

// environment returns the BARRAGE_ variables.
func environment(environ []string) map[string]string {
	env := map[string]string{}
	for _, e := range environ {
		if k, v, ok := strings.Cut(e, "="); ok && strings.HasPrefix(k, envPrefix) {
			env[k] = v
		}
	}
	return env
}

func loadEnv(fields []field, env map[string]string, origins Origins) (problems []error) {
	known := map[string]bool{}
	sections := map[string]bool{}
	for _, f := range fields {
		known[f.env()] = true
		if section, _, nested := strings.Cut(f.key, "."); nested {
			sections[Variable(section)+"_"] = true
		}

		text, set := env[f.env()]
		origin := f.env()
		if f.secret {
			known[f.env()+"_FILE"] = true
			if path, ok := env[f.env()+"_FILE"]; ok {
				if set {
					problems = append(problems, fmt.Errorf("%s and %s_FILE are both set; keep one", origin, origin))
					continue
				}
				content, err := readSecret(path)
				if err != nil {
					problems = append(problems, fmt.Errorf("%s_FILE: %w", origin, err))
					continue
				}
				text = content
				set = true
				origin = origin + "_FILE"
			}
		}
		if !set {
			continue
		}

		if err := f.setText(text); err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", origin, err))
			continue
		}
		origins[f.key] = origin
	}

	// An unknown variable is an error only if it begins like one of this configuration's sections.
	for _, k := range slices.Sorted(maps.Keys(env)) {
		if known[k] || slices.Contains(ClusterVariables, k) {
			continue
		}
		for s := range sections {
			if strings.HasPrefix(k, s) {
				problems = append(problems, fmt.Errorf(
					"%s names no key%s; unset it (in Kubernetes: enableServiceLinks: false)", k, suggestion(k, slices.Collect(maps.Keys(known)))))
				break
			}
		}
	}
	return problems
}

func loadFlags(fields []field, flags Given, origins Origins) (problems []error) {
	for _, f := range fields {
		given := flags[f.flag()]
		if len(given) == 0 {
			continue
		}

		text := given[0]
		switch {
		case len(given) > 1 && f.list():
			text = strings.Join(given, ",")
		case len(given) > 1:
			problems = append(problems, fmt.Errorf("--%s is given more than once", f.flag()))
			continue
		}

		if f.secret {
			content, err := readSecret(text)
			if err != nil {
				problems = append(problems, fmt.Errorf("--%s: %w", f.flag(), err))
				continue
			}
			text = content
		}

		if err := f.setText(text); err != nil {
			problems = append(problems, fmt.Errorf("--%s: %w", f.flag(), err))
			continue
		}
		origins[f.key] = "--" + f.flag()
	}
	return problems
}

func readSecret(path string) (string, error) {
	b, err := textfile.ReadFile(path, maxSecretFile)
	if err != nil {
		return "", err
	}
	return strings.TrimRight(string(b), "\r\n"), nil
}

// validate calls Validate on every section, innermost first.
func validate(v reflect.Value, key string) (problems []error) {
	v = reflect.Indirect(v)
	switch v.Kind() {
	case reflect.Struct:
		for _, f := range structFields(v) {
			problems = append(problems, validate(f.value, join(key, f.name))...)
		}
	case reflect.Slice:
		for i := range v.Len() {
			problems = append(problems, validate(v.Index(i), fmt.Sprintf("%s[%d]", key, i))...)
		}
	default:
		return nil
	}

	if len(problems) > 0 || !v.CanAddr() {
		return problems
	}
	if c, ok := v.Addr().Interface().(interface{ Validate() error }); ok {
		if err := c.Validate(); err != nil {
			if key != "" {
				err = fmt.Errorf("%s: %w", key, err)
			}
			problems = append(problems, err)
		}
	}
	return problems
}
