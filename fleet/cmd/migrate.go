package cmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

type migrateFlags struct {
	Remote remote `yaml:",inline"`
	Branch string `yaml:"branch" value:"NAME" help:"new branch for the clusters to follow"`
}

func migrate(ctx context.Context, c *cli.Call, o *migrateFlags) error {
	f, err := read(c)
	if err != nil {
		return err
	}

	return o.Remote.withRepo(ctx, f, func(repo *rollout.Repo) error {
		_, reshape, err := repo.UnderWay()
		if err != nil {
			return err
		}
		if rec := cmp.Or(repo.Unfinished(), reshape); rec != nil {
			return fmt.Errorf("the rollout %s has not ended; finish it or roll it back first", rec.ID)
		}

		change, err := migration(repo, o.Branch)
		if err != nil {
			return err
		}
		commit, err := repo.Fork(ctx, change, o.Branch)
		if err != nil {
			return err
		}

		return c.Printf(map[string]any{"commit": commit, "branch": o.Branch, "source_branch": repo.Branch},
			"the clusters will follow %s from %s on. Run git pull, and protect %s", o.Branch, commit[:12], repo.Branch)
	})
}

// fluxBranch matches the branch in a rendered GitRepository. It does not match the branch of Flux's
// image automation, which is indented further.
var fluxBranch = regexp.MustCompile(`(?m)^  ref:\n    branch: .*$`)

// migration points Flux to another branch. It edits the files, because rendering them with a newer
// release would restart every region at once.
func migration(repo *rollout.Repo, branch string) (c rollout.Change, err error) {
	text, err := repo.Wanted()
	if err != nil {
		return c, err
	}
	if text, err = withTwoBranches(text, branch); err != nil {
		return c, err
	}

	c = rollout.Change{
		Subject: "fleet: let the clusters follow the branch " + branch,
		Folders: []string{rollout.FleetFile}, Files: map[string][]byte{rollout.FleetFile: text},
	}

	files, err := repo.Files(repo.Head())
	for name, content := range files {
		if isSync, _ := path.Match("clusters/*/*/flux-system/gotk-sync.yaml", name); !isSync {
			continue
		}
		if !fluxBranch.Match(content) {
			return c, fmt.Errorf("%s names no branch; roll out the fleet file first", name)
		}
		c.Folders = append(c.Folders, name)
		c.Files[name] = fluxBranch.ReplaceAllLiteral(content, []byte("  ref:\n    branch: "+scalar(branch)))
	}
	return c, err
}

// scalar returns s as a YAML value, with quotes if it needs them.
func scalar(s string) string {
	text, _ := yaml.Marshal(s) // a string cannot fail
	return string(bytes.TrimSpace(text))
}

var (
	branchKey = regexp.MustCompile(`\bbranch(["']?\s*:)`)       // captures the closing quote, if any, and the colon
	urlKey    = regexp.MustCompile(`^(.*?)["']?\burl["']?\s*:`) // captures the text in front of the key
)

// withTwoBranches makes a fleet file's branch its source, and keeps all other text as it is.
// For example, "branch: main" becomes "source_branch: main", and "branch: rendered" is added before url.
func withTwoBranches(text []byte, branch string) ([]byte, error) {
	f, err := spec.Parse(rollout.FleetFile, text)
	if err != nil {
		return nil, err
	}
	if f.Git.SourceBranch != "" {
		return nil, fmt.Errorf("the fleet already has the branches %s and %s; run git pull", f.Git.SourceBranch, f.Git.Branch)
	}

	keyLines, err := config.ParseYAML(rollout.FleetFile, text, new(spec.Fleet))
	if err != nil {
		return nil, err
	}

	// The old branch becomes the source. If the file relies on the default, that key is added.
	lines := strings.SplitAfter(string(text), "\n")
	keys := []string{"branch: " + scalar(branch)}
	if n := keyLines["git.branch"]; n > 0 {
		lines[n-1] = branchKey.ReplaceAllString(lines[n-1], "source_branch$1")
	} else {
		keys = append(keys, "source_branch: "+scalar(f.Git.Branch))
	}

	// Insert the new keys in front of git.url, in the style of that line.
	line := &lines[max(keyLines["git.url"]-1, 0)]
	if match := urlKey.FindStringSubmatch(*line); match != nil {
		before := match[1]
		separator := ", "                    // as in git: {url: ...}
		if strings.TrimSpace(before) == "" { // one key on each line
			separator = "\n" + before
		}
		*line = before + strings.Join(append(keys, (*line)[len(before):]), separator)
	}

	// These edits do not understand all of YAML, so check their result.
	edited := []byte(strings.Join(lines, ""))
	got, err := spec.Parse(rollout.FleetFile, edited)
	if err == nil && (got.Git.Branch != branch || got.Git.SourceBranch != f.Git.Branch) {
		err = errors.New("the keys were not found")
	}
	if err != nil {
		return nil, ops.Usagef("set the branch %q in the fleet file: %w; correct --branch, or write the section git with one key on each line", branch, err)
	}
	return edited, nil
}
