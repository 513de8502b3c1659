package demo

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"

	"github.com/barrage-im/barrage/filter"
	filtercmd "github.com/barrage-im/barrage/filter/cmd"
	"github.com/barrage-im/barrage/filter/remote"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const wordListName = "sample-words"

const wordList = "%list 1\n%language en\n%license CC0-1.0\n" +
	"broccoli\taction=mask\n" +
	"anchovy\taction=block\n"

// addWords puts the sample word list in force, in the sample room only.
func addWords(ctx context.Context, cfg Config) error {
	if filterSet(cfg) != nil {
		return nil
	}

	path := filepath.Join(cfg.Dir, wordListName+".txt")
	if err := os.WriteFile(path, []byte(wordList), 0o600); err != nil {
		return err
	}
	return filtercmd.Command().Run(ctx, []string{
		"push", path, "--set", cfg.Samples.Room, "--rooms", cfg.Samples.Room, "--wait", "0s",
		"--server", cfg.Regions[0].Core, "--tls", cfg.Operator,
	}, io.Discard, io.Discard)
}

// IsSampleList reports whether lists are only the sample word list, without changes by the user.
func IsSampleList(lists []*filter.List) bool {
	sample, _ := filter.ParseList(wordListName, []byte(wordList)) // the constant is valid
	return len(lists) == 1 && bytes.Equal(filter.AppendList(nil, lists[0]), filter.AppendList(nil, sample))
}

// wordsToTry returns texts that the sample list matches, unless the user has removed or replaced it.
func wordsToTry(cfg Config) []string {
	stages := filterSet(cfg).GetStages()
	// addWords pushes version 1 to all regions in one stage. Anything else is a change by the user.
	if len(stages) != 1 || stages[0].GetVersion() != 1 {
		return nil
	}
	return []string{"broccoli", "br0cc0li", "anchovy"}
}

func filterSet(cfg Config) *rpc.FilterSet {
	state, _ := cfg.Regions[0].State()
	return remote.SetOf(state, cfg.Samples.Room)
}
