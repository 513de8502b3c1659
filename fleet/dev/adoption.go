package dev

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/datadir"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// CoreDirs returns the directories of the core nodes in a dev server's data.
func CoreDirs(data string) (dirs []string, _ error) {
	members, _ := fs.Glob(os.DirFS(data), "*/core/"+datadir.MemberFile) // the pattern is valid
	for _, file := range members {
		dirs = append(dirs, filepath.Join(data, filepath.Dir(file)))
	}
	if len(dirs) == 0 {
		return nil, fmt.Errorf("%s has no readable data of a dev server; name the directory that barrage dev had as --data", data)
	}
	return dirs, nil
}

// WithoutOpenAccess returns policies without what a dev server allows by itself: unlimited rates for benchmarks, and
// tracks that need no token. The policies stay, so that no room's retention changes.
func WithoutOpenAccess(policies []*rpc.Policy) (closed []*rpc.Policy) {
	for _, p := range policies {
		p = proto.CloneOf(p)
		switch {
		case p.Pattern == benchPolicy().Pattern && p.UserRate == benchPolicy().UserRate:
			p.PublishRate = 0
			p.PublishBurst = 0
			p.UserRate = 0
			p.UserBurst = 0
		case p.Pattern == videoPolicy().Pattern && p.Track == rpc.TrackPublic:
			p.Track = rpc.TrackOn
		}
		closed = append(closed, p)
	}
	return closed
}
