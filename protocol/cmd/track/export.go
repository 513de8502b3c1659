package track

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"

	"golang.org/x/term"

	"github.com/barrage-im/barrage/protocol/httpapi/export"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

// progressStep is how many bytes are written between two updates of the progress.
const progressStep = 1 << 20

type exportOptions struct {
	Connection `yaml:",inline"`

	Format string `yaml:"format" value:"FORMAT" help:"jsonl, or xml, which has no names of users, and dates only to the second"`
}

func exportTrack(ctx context.Context, call *cli.Call, o *exportOptions) error {
	format := map[string]string{"jsonl": export.Comments, "xml": export.XML}[o.Format]
	switch {
	case format == "":
		return ops.Usagef("--format %.40q: use jsonl or xml", o.Format)
	case call.JSON && format == export.XML:
		return ops.Usagef("give either --format xml or -o json, not both")
	}

	c, err := o.connect(call, call.Args[0])
	if err != nil {
		return err
	}
	defer c.close()

	out, isFile := call.Out.(*os.File)
	onScreen := isFile && term.IsTerminal(int(out.Fd()))
	return c.request(ctx, "/export?format="+format, nil, func(res *http.Response) error {
		call.Progressf("")
		if first := res.Header.Get(export.HeaderMissing); first != "" {
			call.Warnf("the beginning is missing: the comments before message %s are no longer in the history", printable(first))
		}

		for written := int64(0); ; {
			n, err := io.CopyN(call.Out, res.Body, progressStep)
			written += n
			switch {
			case errors.Is(err, io.EOF):
				return nil
			case err != nil:
				return fmt.Errorf("the export is incomplete: %w; its last line may say why", err)
			case !onScreen:
				call.Progressf("%s written", human.Size(written))
			}
		}
	})
}
