package cmd

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"strings"

	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// setView is a set as control stores it. Scripts read its JSON.
type setView struct {
	Name   string      `json:"name"`
	Rooms  string      `json:"rooms"`
	Stages []stageView `json:"stages"`
}

type stageView struct {
	Version    uint64   `json:"version"`
	Mode       string   `json:"mode"`
	Regions    []string `json:"regions"` // empty: all regions
	Bytes      uint32   `json:"bytes"`
	SHA256     string   `json:"sha256"`
	AcceptHits bool     `json:"accept_hits,omitempty"`
}

func viewSets(state *rpc.ControlState) []setView {
	views := []setView{}
	for _, f := range state.GetFilters() {
		v := setView{Name: f.GetName(), Rooms: f.GetRooms(), Stages: []stageView{}}
		for _, s := range f.GetStages() {
			v.Stages = append(v.Stages, stageView{
				s.GetVersion(), s.GetMode(), append([]string{}, s.GetRegions()...), s.GetSize(), hex.EncodeToString(s.GetDigest()), s.GetAcceptHits(),
			})
		}
		views = append(views, v)
	}
	return views
}

// status implements "barrage filter status": it prints which rules control wants, and
// which ones the edges use.
func status(ctx context.Context, c *cli.Call, o *operator.Options) error {
	return o.Call(ctx, c.Err, func(ctx context.Context, core rpc.OperatorClient) error {
		state, err := ask(ctx, *o, core)
		if err != nil {
			return err
		}
		sets, edges := viewSets(state), viewEdges(state, "")
		if c.JSON {
			return ops.WriteJSON(c.Out, map[string]any{"sets": sets, "edges": edges})
		}
		if len(sets) == 0 {
			if _, err := fmt.Fprintln(c.Out, "no rules are in force; to add a set, use barrage filter push"); err != nil {
				return err
			}
		} else if err := writeSets(c.Out, sets); err != nil {
			return err
		}
		if len(edges) == 0 {
			return nil
		}
		if _, err := fmt.Fprintln(c.Out); err != nil {
			return err
		}
		return writeEdges(c.Out, edges)
	})
}

func writeSets(w io.Writer, sets []setView) error {
	t := newTable(w, "SET", "ROOMS", "VERSION", "MODE", "REGIONS", "SIZE", "SHA-256")
	for _, f := range sets {
		for _, s := range f.Stages {
			regions := cmp.Or(strings.Join(s.Regions, ","), "all")
			t.row(f.Name, f.Rooms, number(s.Version), s.Mode, regions, human.Size(s.Bytes), s.SHA256[:min(12, len(s.SHA256))])
		}
	}
	return t.Flush()
}
