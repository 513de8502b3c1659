package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"text/tabwriter"

	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

// Contexts returns the command "barrage context".
func Contexts() *Command {
	return &Command{
		Name: "context", Summary: "Save the addresses and credentials of clusters",
		About: `
Commands use the context that --context or BARRAGE_CONTEXT names. Without those they use the
current context, unless a variable such as BARRAGE_CORE_SERVER names a cluster. Flags override
single values of a context. If nothing names a cluster and ./operator does not exist, commands
use the server that runs on this machine.

Contexts are kept in barrage/contexts.json in your configuration directory (~/.config on
Linux), or in the file BARRAGE_CONTEXTS_FILE. They contain the paths of credentials, not copies.`,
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

// changeContexts applies change to the context that the command's first argument names, and saves the file unless
// change fails. It then prints successFormat, with the context's name for its %s.
func changeContexts(c *Call, successFormat string, change func(s *contexts, name string) error) error {
	lock, err := lockContexts()
	if err != nil {
		return err
	}
	defer lock.Close()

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
		return c.Printf(saved, successFormat+"; there is no current context", c.Args[0])
	}
	warnOfVariables(c)
	return c.Printf(saved, successFormat+"; the current context is %s", c.Args[0], saved.Current)
}

func warnOfVariables(c *Call) {
	for _, name := range append([]string{contextVariable}, config.ClusterVariables...) {
		if os.Getenv(name) != "" {
			c.Warnf("%s is set, so commands do not use the current context", name)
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
				*value, err = filepath.Abs(*value)
				if err == nil {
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
		delete(s.Contexts, name)
		if s.Current == name {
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
			s := saved.Contexts[name]
			mark := ""
			if name == saved.Current {
				mark = "*"
			}
			_, _ = fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\n", mark, name, cmp.Or(s.Server, "-"), cmp.Or(s.TLS, "-"), cmp.Or(s.API, "-"), cmp.Or(s.TokenFile, "-"))
		}
		return t.Flush()
	})
}
