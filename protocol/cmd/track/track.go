// Package track is the command "barrage track". It moves the comments of recorded videos in and out through
// an edge's server API.
package track

import (
	"fmt"

	"github.com/barrage-im/barrage/protocol/format/comments"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// Command returns the command "barrage track".
func Command() *cli.Command {
	return &cli.Command{
		Name: "track", Summary: "Import and export the comments of recorded videos",
		About: `
A track is a room whose policy has the key track. These commands call the server API of an
edge, with the token of a back end.`,
		Commands: []*cli.Command{
			{
				Name: "import", Args: "TRACK FILE", Summary: "Import comments from Bilibili's XML, DPlayer or JSON Lines",
				About: fmt.Sprintf(`
The file may be compressed with gzip, and may have up to %d GiB; - is standard input. Faulty
entries are repaired or skipped, and counted by cause. Repeating an import creates no
duplicates. The token needs the verb speak.

A dump of DPlayer's server, from mongodump or mongoexport, has many videos. Write {id} in
TRACK to give each video its own track, or choose one video with --video.`, comments.MaxFile>>30),
				Examples: "barrage track import video:1 comments.xml\n" +
					"barrage track import video:1 part2.xml --offset 45m\n" +
					"barrage track import 'video:{id}' dump/danmaku/dans.bson\n" +
					"barrage track import video:1 comments.jsonl.gz --server http://10.0.0.5:8071 --token-file import.jwt",
				Action: cli.Do(func() importOptions { return importOptions{Connection: defaults()} }, importFile),
			},
			{
				Name: "export", Args: "TRACK", Summary: "Print a track's comments as JSON Lines or as Bilibili's XML",
				About: `
Retracted and withheld comments are left out. The file has the ids of users. If the export
ends early, its last line says so, and the command fails. The token needs the verb history.`,
				Examples: "barrage track export video:1 > comments.jsonl\nbarrage track export video:1 --format xml > comments.xml",
				Action:   cli.Do(func() exportOptions { return exportOptions{Connection: defaults(), Format: "jsonl"} }, exportTrack),
			},
			{
				Name: "from-live", Args: "TRACK ROOM", Summary: "Copy the chat of a live room into the track of its recording",
				About: `
Text messages become comments, with their authors and dates. Repeating a copy with the same
--zero creates no duplicates. A time without a zone is local. The token needs the verbs
speak in the track and history in the live room.`,
				Examples: "barrage track from-live video:1 live:1 --zero 2026-05-01T20:00:00Z --to 2026-05-01T22:00:00Z",
				Action:   cli.Do(func() liveOptions { return liveOptions{Connection: defaults()} }, fromLive),
			},
		},
	}
}
