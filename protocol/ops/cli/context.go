package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/ops/durable"
)

const (
	contextVariable = "BARRAGE_CONTEXT"
	fileVariable    = "BARRAGE_CONTEXTS_FILE"
)

var (
	contextFlag = config.Flag{Name: "context", Value: "NAME", Help: "saved context with the cluster's address and credentials", Tag: `env:"` + contextVariable + `"`}
	contextName = regexp.MustCompile(`^[\pL\pN][\pL\pN_.@-]{0,62}$`)
)

// A savedContext says how to reach one cluster. It names files, and holds no secret itself.
type savedContext struct {
	Server    string `json:"server,omitempty" yaml:"server" value:"HOST:PORT" help:"address of a core node"`
	TLS       string `json:"tls,omitempty" yaml:"tls" value:"DIR" help:"directory with the operator's ca.crt, tls.crt and tls.key"`
	API       string `json:"api,omitempty" yaml:"api" value:"URL" help:"address of the admin API"`
	TokenFile string `json:"token_file,omitempty" yaml:"token_file" value:"FILE" help:"file with a token for the admin API"`
}

// values returns the fields by the keys that the tag context names.
func (s *savedContext) values() map[string]*string {
	return map[string]*string{"server": &s.Server, "tls": &s.TLS, "api": &s.API, "token-file": &s.TokenFile}
}

// contexts is the content of the file.
type contexts struct {
	Current  string                  `json:"current" yaml:"current"`
	Contexts map[string]savedContext `json:"contexts" yaml:"contexts"`
}

func contextsFile() (string, error) {
	if path := os.Getenv(fileVariable); path != "" {
		return path, nil
	}
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("%w; name the file of the contexts in %s", err, fileVariable)
	}
	return filepath.Join(dir, Program, "contexts.json"), nil
}

func readContexts() (contexts, error) {
	saved := contexts{Contexts: map[string]savedContext{}}
	path, err := contextsFile()
	if err != nil {
		return saved, nil //nolint:nilerr // a user without a home, as in a container, has no contexts
	}
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) && os.Getenv(fileVariable) == "" {
		return saved, nil // after su, HOME may be another user's
	}
	if err := config.ReadYAML(path, &saved); err != nil {
		return saved, fmt.Errorf("saved contexts: %w; correct the file or remove it", err)
	}
	return saved, nil
}

func (s contexts) write() error {
	path, err := contextsFile()
	if err != nil {
		return err
	}
	var b strings.Builder
	if err := errors.Join(ops.WriteJSON(&b, s), os.MkdirAll(filepath.Dir(path), 0o700)); err != nil {
		return err
	}
	return durable.Write(path, 0o600, []byte(b.String()))
}

func (s contexts) get(name string) (savedContext, error) {
	found, ok := s.Contexts[name]
	switch {
	case ok:
		return found, nil
	case len(s.Contexts) == 0:
		return found, ops.Usagef("there is no context %.80q; save one with barrage context set", name)
	}
	return found, ops.Usagef("there is no context %.80q; use %s", name, oneOf(slices.Sorted(maps.Keys(s.Contexts))))
}

// withFallbacks adds values for missing flags. A context that was asked for by name comes
// before the variables, and the current context after them.
func withFallbacks(flags []config.Flag, given config.Given) (config.Given, error) {
	var saved savedContext
	named := cmp.Or(append(slices.Clone(given[contextFlag.Name]), os.Getenv(contextVariable))...)
	if len(given[contextFlag.Name]) > 1 {
		return nil, errors.New("--context is given more than once")
	}
	missing := func(f config.Flag) bool { return f.Tag.Get("context") != "" && given[f.Name] == nil }
	if given[contextFlag.Name] != nil || slices.ContainsFunc(flags, missing) {
		all, err := readContexts()
		if name := cmp.Or(named, all.Current); err == nil && name != "" {
			saved, err = all.get(name)
		}
		if err != nil {
			return nil, err
		}
	}
	given = maps.Clone(given)
	for _, f := range flags {
		fromContext, fromEnv := "", os.Getenv(f.Tag.Get("env"))
		if v := saved.values()[f.Tag.Get("context")]; v != nil {
			fromContext = *v
			if named != "" {
				fromEnv = "" // it may belong to another cluster
			}
		}
		// A token goes only to the address that it was saved with.
		if f.Tag.Get("context") == "token-file" && !slices.Equal(given["api"], []string{saved.API}) {
			fromContext = ""
		}
		if value := cmp.Or(fromEnv, fromContext); value != "" && given[f.Name] == nil {
			given[f.Name] = []string{value}
		}
	}
	return given, nil
}

// Contexts returns the command "barrage context".
func Contexts() *Command {
	return &Command{
		Name: "context", Summary: "Save the addresses and credentials of clusters",
		About: `
Commands use the current context, unless flags or variables such as BARRAGE_CORE_SERVER say
otherwise. A context that is named by --context or BARRAGE_CONTEXT replaces those variables.

Contexts are kept in barrage/contexts.json in your configuration directory (~/.config on
Linux), or in the file BARRAGE_CONTEXTS_FILE. They hold the paths of credentials, not copies.`,
		Commands: []*Command{
			{
				Name: "set", Args: "NAME", Summary: "Create or change a context",
				About:    "The first context becomes the current one. An empty value removes a setting.",
				Examples: "barrage context set prod --server core.example.com:7000 --tls operator\nbarrage context set prod --api https://admin.example.com --token-file admin.jwt",
				Action:   Do(nil, setContext),
			},
			{Name: "use", Args: "NAME", Summary: "Make a context the current one", Examples: "barrage context use prod", Action: Do(nil, useContext)},
			{Name: "list", Summary: "List the saved contexts", Examples: "barrage context list", Action: Do(nil, listContexts)},
			{Name: "remove", Args: "NAME", Summary: "Remove a context", Examples: "barrage context remove staging", Action: Do(nil, removeContext)},
		},
	}
}

// changeContexts saves a change to the context in the first argument, and prints the result.
func changeContexts(c *Call, done string, change func(s *contexts, name string) error) error {
	saved, err := readContexts()
	if err == nil {
		err = change(&saved, c.Args[0])
	}
	if err == nil {
		err = saved.write()
	}
	if err != nil {
		return err
	}
	if saved.Current == "" {
		return c.Printf(saved, done+"; there is no current context", c.Args[0])
	}
	warnOfVariables(c)
	return c.Printf(saved, done+"; the current context is %s", c.Args[0], saved.Current)
}

func warnOfVariables(c *Call) {
	for _, name := range []string{contextVariable, "BARRAGE_CORE_SERVER", "BARRAGE_OPERATOR_TLS", "BARRAGE_ADMIN_API", "BARRAGE_ADMIN_TOKEN_FILE"} {
		if os.Getenv(name) != "" {
			c.Warnf("%s is set, and overrides the current context", name)
		}
	}
}

func setContext(_ context.Context, c *Call, o *savedContext) error {
	return changeContexts(c, "saved %s", func(s *contexts, name string) (err error) {
		if !contextName.MatchString(name) {
			return ops.Usagef("%.80q cannot name a context; use up to 63 letters, digits and _.@-", name)
		}
		saved := s.Contexts[name]
		for flag, value := range o.values() {
			if (flag == "tls" || flag == "token-file") && *value != "" { // commands may run in any directory
				if *value, err = filepath.Abs(*value); err == nil {
					_, err = os.Stat(*value)
				}
				if err != nil {
					return ops.Usagef("--%s: %w", flag, err)
				}
			}
			if c.Given(flag) {
				*saved.values()[flag] = *value
			}
		}
		if saved.Server == "" && saved.API == "" {
			return ops.Usagef("a context needs --server or --api")
		}
		if len(s.Contexts) == 0 {
			s.Current = name
		}
		s.Contexts[name] = saved
		return nil
	})
}

func useContext(_ context.Context, c *Call, _ *NoFlags) error {
	return changeContexts(c, "switched to %s", func(s *contexts, name string) error {
		_, err := s.get(name)
		s.Current = name
		return err
	})
}

func removeContext(_ context.Context, c *Call, _ *NoFlags) error {
	return changeContexts(c, "removed %s", func(s *contexts, name string) error {
		_, err := s.get(name)
		if delete(s.Contexts, name); s.Current == name {
			s.Current = ""
		}
		return err
	})
}

func listContexts(_ context.Context, c *Call, _ *NoFlags) error {
	saved, err := readContexts()
	if err != nil {
		return err
	}
	if len(saved.Contexts) == 0 {
		return c.Printf(saved, "there are no contexts; save one with barrage context set")
	}
	warnOfVariables(c)
	return c.Print(saved, func(w io.Writer) error {
		t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
		_, _ = fmt.Fprintln(t, "CURRENT\tNAME\tSERVER\tTLS\tAPI\tTOKEN FILE") // Flush returns any error
		for _, name := range slices.Sorted(maps.Keys(saved.Contexts)) {
			s, mark := saved.Contexts[name], ""
			if name == saved.Current {
				mark = "*"
			}
			_, _ = fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\n", mark, name, cmp.Or(s.Server, "-"), cmp.Or(s.TLS, "-"), cmp.Or(s.API, "-"), cmp.Or(s.TokenFile, "-"))
		}
		return t.Flush()
	})
}
