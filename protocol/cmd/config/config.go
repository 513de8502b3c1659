// Package config is the command "barrage config". It reads the configuration of a server
// exactly as that server would, and prints what is wrong with it or where each value
// comes from.
package config

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"

	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

type options struct {
	For  string `yaml:"for" value:"SERVER" help:"server that the configuration is for, such as core or edge-node; empty: serve, if this machine has its file"`
	File string `yaml:"file" short:"f" value:"FILE" help:"YAML file to read"`
}

type checkOptions struct {
	Options options `yaml:",inline"`

	SkipFiles bool `yaml:"skip_files" help:"do not load the certificates, keys and directories that it names, because they are on another machine"`
}

// A fileChecker is a configuration that can load the files that it names, as a start does.
type fileChecker interface {
	CheckFiles() (warnings []string, err error)
}

// Command returns the command for the servers directly below root.
func Command(root *cli.Command) *cli.Command {
	const about = "Put the server's own flags after --. BARRAGE_ variables count as they would for the server."
	return &cli.Command{Name: "config", Summary: "Check or show the configuration of a server", Commands: []*cli.Command{
		{
			Name: "check", Args: "[FLAG...]", Summary: "Check whether a server would start with a configuration",
			About:    "It loads certificates and keys as a start does, so run it as the server's user. It opens no\nport, contacts nobody and writes nothing.\n\n" + about,
			Examples: "barrage config check\nbarrage config check --for edge-node -f edge.yaml",
			Action:   cli.Do(nil, func(_ context.Context, c *cli.Call, o *checkOptions) error { return o.check(root, c) }),
		},
		{
			Name: "show", Args: "[FLAG...]", Summary: "Print the effective configuration, and where each value comes from", About: about,
			Examples: "barrage config show --for core -f core.yaml -- --region eu",
			Action: cli.Do(nil, func(_ context.Context, c *cli.Call, o *options) error {
				_, settings, refusal := o.load(root, c)
				if settings != nil { // print the values even if the server would refuse them
					if err := c.Print(settings, func(w io.Writer) error { return write(w, settings) }); err != nil {
						return err
					}
				}
				return refusal
			}),
		},
	}}
}

// defaultToMachine selects the file of "barrage serve" on this machine, unless the command describes another configuration.
func (o *options) defaultToMachine(call *cli.Call) {
	const serve = "serve"
	namesOther := o.File != "" || len(call.Args) > 0 || os.Getenv("BARRAGE_CONFIG") != "" || o.For != "" && o.For != serve
	if !namesOther {
		o.File = call.MachineConfigFile()
	}
	if o.For == "" && o.File != "" && (!namesOther || filepath.Base(o.File) == "serve.yaml") {
		o.For = serve
	}
}

// load reads the configuration. It returns settings unless a value could not be read at all.
func (o *options) load(root *cli.Command, call *cli.Call) (cfg any, settings []config.Setting, err error) {
	o.defaultToMachine(call)

	var server *cli.Command
	var servers []string
	for _, c := range root.Commands {
		if defaults := c.Config(); defaults != nil {
			servers = append(servers, c.Name)
			if c.Name == o.For {
				server = c
				cfg = defaults
			}
		}
	}
	if cfg == nil {
		return nil, nil, ops.Usagef("--for %q: use one of %s", o.For, strings.Join(servers, ", "))
	}

	flags := call.Args
	if o.File != "" {
		flags = append([]string{"--config", o.File}, flags...)
	}
	given, extra, err := config.Parse(append(config.Flags(cfg), config.FileFlag), flags)
	if err == nil {
		_, err = server.ImportEnvFile(call, given)
	}

	var origins config.Origins
	if err == nil {
		origins, err = config.Fill(cfg, given, os.Environ())
	}
	if err == nil && len(extra) > 0 {
		err = fmt.Errorf("unexpected argument %q", extra[0])
	}

	for _, text := range config.Warnings(cfg, given, os.Environ(), origins) {
		call.Warnf("%s", text)
	}
	if origins != nil {
		settings = config.Settings(cfg, origins)
	}
	if err != nil {
		return nil, settings, ops.Usagef("%s would not start: %w", o.For, err)
	}
	return cfg, settings, nil
}

func (o *checkOptions) check(root *cli.Command, call *cli.Call) error {
	cfg, _, err := o.Options.load(root, call)
	if err != nil {
		return err
	}

	server := o.Options.For
	result := map[string]any{"server": server, "valid": true}
	if o.SkipFiles {
		return call.Printf(result, "the configuration of %s is valid; its files were not checked", server)
	}

	if c, ok := cfg.(fileChecker); ok {
		warnings, err := c.CheckFiles()
		for _, text := range warnings {
			call.Warnf("%s", text)
		}
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
			err = fmt.Errorf("%w\nif the configuration is for another machine, use --skip-files", err)
		}
		if err != nil {
			return ops.Usagef("%s cannot use this configuration: %w", server, err)
		}
	}
	return call.Printf(result, "the configuration of %s is valid", server)
}

func write(w io.Writer, settings []config.Setting) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "KEY\tVALUE\tFROM") // Flush returns any error
	for _, s := range settings {
		_, _ = fmt.Fprintf(t, "%s\t%s\t%s\n", s.Key, s.Value, s.Origin)
	}
	return t.Flush()
}
