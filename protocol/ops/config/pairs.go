package config

import (
	"fmt"
	"strings"
)

// CheckPairs returns an error if pairs such as "eu=3" give one key different values. The error has no value, because
// values may be secrets.
func CheckPairs(pairs []string) error {
	values := map[string]string{}
	for _, pair := range pairs {
		key, value, ok := strings.Cut(strings.TrimSpace(pair), "=")
		if !ok {
			continue // the caller's parser reports it
		}

		if earlier, repeated := values[key]; repeated && earlier != value {
			return fmt.Errorf("%.80q has different values; keep one", key)
		}
		values[key] = value
	}
	return nil
}

// Warnings describes the mistakes that Fill accepts, because servers have been running with them: a map in a flag or a
// variable may give a key different values. origins is what Fill has returned for the same arguments.
func Warnings(cfg any, flags Given, environ []string, origins Origins) (warnings []string) {
	env := environment(environ)
	for _, f := range fieldsOf(cfg) {
		var text string
		switch origins[f.key] {
		case f.env():
			text = env[f.env()]
		case "--" + f.flag():
			text = flags[f.flag()][0]
		}

		if err := f.checkPairs(text); err != nil {
			warnings = append(warnings, fmt.Sprintf("%s: %v (the last one is used)", origins[f.key], err))
		}
	}
	return warnings
}

// checkFlagPairs returns an error for each map in flags that gives a key different values.
func checkFlagPairs(fields []field, flags Given) (problems []error) {
	for _, f := range fields {
		for _, text := range flags[f.flag()] {
			if err := f.checkPairs(text); err != nil {
				problems = append(problems, fmt.Errorf("--%s: %w", f.flag(), err))
			}
		}
	}
	return problems
}

func (f field) checkPairs(text string) error {
	if !f.isPairs() {
		return nil
	}
	return CheckPairs(strings.Split(text, ","))
}
