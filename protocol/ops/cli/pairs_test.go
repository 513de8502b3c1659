package cli_test

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/ops/cli"
)

type replicaOptions struct {
	Replicas map[string]int `yaml:"replicas" help:"by region"`
}

func TestRepeatedKeyInMap(t *testing.T) {
	for name, c := range map[string]struct {
		server         bool
		flag, variable string
		wantEU         int // 0: it does not run
		want           string
	}{
		"command":             {flag: "eu=3,eu=2", want: `--replicas: "eu" has different values`},
		"command, same value": {flag: "eu=3,us=1, eu=3", wantEU: 3},
		"server":              {server: true, flag: "eu=3,eu=2", wantEU: 2, want: `warning: --replicas: "eu" has different values`},
		"server, variable":    {server: true, variable: "eu=3,eu=2", wantEU: 2, want: `warning: BARRAGE_REPLICAS: "eu" has different values`},
		"server, overridden":  {server: true, flag: "eu=1", variable: "eu=3,eu=2", wantEU: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("BARRAGE_REPLICAS", c.variable)
			eu := 0
			defaults := func() replicaOptions { return replicaOptions{} }
			record := func(_ context.Context, _ *cli.Call, o *replicaOptions) error {
				eu = o.Replicas["eu"]
				return nil
			}
			command := &cli.Command{Name: "place", Summary: "Place replicas", Action: cli.Do(defaults, record)}
			if c.server {
				command.Action = cli.Serve(defaults, record)
			}
			var args []string
			if c.flag != "" {
				args = []string{"--replicas", c.flag}
			}

			var output strings.Builder
			if err := command.RunWithInput(t.Context(), args, strings.NewReader(""), io.Discard, &output); err != nil {
				output.WriteString(err.Error())
			}

			if eu != c.wantEU {
				t.Errorf("got eu=%d, want %d", eu, c.wantEU)
			}
			if got := output.String(); !strings.Contains(got, c.want) || c.want == "" && got != "" {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
