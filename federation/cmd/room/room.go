// Package room is the command "barrage room". With it operators read rooms and their
// history, moderate them and set their policies. It uses the Operator service of a
// core node.
package room

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/barrage-im/barrage/federation/view"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// request is a subcommand. It sends requests to a core node.
type request struct {
	usage    string
	min, max int // arguments
	run      func(*client, context.Context, []string) error
	many     bool // sends many requests: the timeout is for each of them, not for all together
}

var requests = ops.Commands[request]{Of: "room", List: []ops.Command[request]{
	{Name: "list", Help: "rooms by name:\tbarrage room list [PATTERN]", Run: request{"room list [flags] [PATTERN]", 0, 1, (*client).list, false}},
	{Name: "show", Help: "one room:\tbarrage room show ROOM", Run: request{"room show [flags] ROOM", 1, 1, (*client).show, false}},
	{Name: "history", Help: "its latest messages:\tbarrage room history ROOM [--limit N] [--from SEQ]", Run: request{"room history [flags] ROOM", 1, 1, (*client).history, false}},
	{Name: "trace", Help: "a message's path:\tbarrage room trace ROOM SEQ", Run: request{"room trace [flags] ROOM SEQ", 2, 2, (*client).trace, false}},
	{Name: "policy", Help: "rules of all rooms:\tbarrage room policy show\n\tbarrage room policy set FILE", Run: request{"room policy [flags] show|set [FILE]", 1, 2, (*client).policy, false}},
	{Name: "mute", Help: "and unmute a user:\tbarrage room mute ROOM USER [--for 10m] [--reason WHY]", Run: request{"room mute [flags] ROOM USER", 2, 2, sanction(protocol.Mute), false}},
	{Name: "unmute", Run: request{"room unmute [flags] ROOM USER", 2, 2, sanction(protocol.Unmute), false}},
	{Name: "ban", Help: "and unban a user:\tbarrage room ban ROOM USER [--for 10m] [--reason WHY]", Run: request{"room ban [flags] ROOM USER", 2, 2, sanction(protocol.Ban), false}},
	{Name: "unban", Run: request{"room unban [flags] ROOM USER", 2, 2, sanction(protocol.Unban), false}},
	{Name: "retract", Help: "remove a message:\tbarrage room retract ROOM SEQ [--reason WHY]", Run: request{"room retract [flags] ROOM SEQ", 2, 2, (*client).retract, false}},
	{Name: "purge", Help: "all that a user wrote:\tbarrage room purge ROOM USER [--reason WHY]", Run: request{"room purge [flags] ROOM USER", 2, 2, (*client).purge, false}},
	{Name: "erase", Help: "the same in all rooms:\tbarrage room erase USER [PATTERN] [--reason WHY]", Run: request{"room erase [flags] USER [PATTERN]", 1, 2, (*client).erase, true}},
	{Name: "slow", Help: "set the slow mode:\tbarrage room slow ROOM 5s|off", Run: request{"room slow [flags] ROOM PAUSE|off", 2, 2, (*client).slow, false}},
	{Name: "sanctions", Help: "mutes and bans:\tbarrage room sanctions ROOM", Run: request{"room sanctions [flags] ROOM", 1, 1, (*client).sanctions, false}},
	{Name: "audit", Help: "who changed what:\tbarrage room audit [--room ROOM]", Run: request{"room audit [flags]", 0, 0, (*client).audit, false}},
}, Tail: `
mute, unmute, ban, unban and sanctions also take a pattern in place of ROOM, for all
rooms that match it, now or later: barrage room ban 'live:*' USER.

The commands ask the core node at --server (or BARRAGE_CORE_SERVER) with the
credentials in --tls (or BARRAGE_OPERATOR_TLS); "barrage cert issue --role operator"
creates them. Write -- before a user id that begins with -, and put both after all
flags: barrage room mute --for 10m lobby -- -x9
`}

const (
	pageRooms = 500     // rooms in one request
	pageBytes = 1 << 20 // bytes of history in one request
)

type options struct {
	operator.Options `yaml:",inline"`

	Output string        `yaml:"output" short:"o" help:"table or json"`
	Limit  uint32        `yaml:"limit" short:"n" help:"largest number of items to show"`
	From   uint64        `yaml:"from" help:"with history: first seq; 0: show the latest messages"`
	For    time.Duration `yaml:"for" help:"with mute and ban: how long; 0: until it is lifted"`
	Reason string        `yaml:"reason" help:"with mute, ban, retract, purge and erase: the reason, which is shown to users"`
	Purge  bool          `yaml:"purge" help:"with ban: also remove everything that the user has written in the room"`
	Room   string        `yaml:"room" help:"with audit: only show records about this room"`
}

// Validate returns an error if the options cannot work.
func (o options) Validate() error {
	switch {
	case o.Output != "table" && o.Output != "json":
		return fmt.Errorf("output %q: use table or json", o.Output)
	case o.Limit == 0:
		return fmt.Errorf("limit must be more than 0")
	}
	return o.Options.Validate()
}

// client is one invocation.
type client struct {
	options
	rpc    rpc.OperatorClient
	stdout io.Writer
}

// Run runs one of the subcommands.
func Run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	verb, rest, err := requests.Find(args)
	if err != nil {
		return err
	}
	o := options{Options: operator.Defaults(), Output: "table", Limit: 100}
	if rest, err = ops.Arguments(verb.usage, &o, rest, verb.min, verb.max); err != nil {
		return err
	}
	if !verb.many {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.Timeout)
		defer cancel()
	}
	return o.Call(ctx, stderr, func(ctx context.Context, core rpc.OperatorClient) error {
		return verb.run(&client{options: o, rpc: core, stdout: stdout}, ctx, rest)
	})
}

func (c *client) list(ctx context.Context, args []string) error {
	pattern := "*"
	if len(args) == 1 {
		pattern = args[0]
	}
	rooms := []view.Room{} // an empty list is [] in JSON
	cursor := ""
	for len(rooms) < int(c.Limit) {
		page, err := c.rpc.ListRooms(ctx, &rpc.ListRoomsRequest{
			Pattern: pattern, Cursor: cursor, Limit: min(c.Limit-uint32(len(rooms)), pageRooms),
		})
		if err != nil {
			return err
		}
		for _, r := range page.GetRooms() {
			rooms = append(rooms, view.OfRoom(r))
		}
		if cursor = page.GetCursor(); cursor == "" || len(page.GetRooms()) == 0 {
			break
		}
	}
	if c.Output == "json" {
		return ops.WriteJSON(c.stdout, rooms)
	}
	return writeRooms(c.stdout, rooms, cursor != "")
}

func (c *client) show(ctx context.Context, args []string) error {
	room, err := protocol.CanonicalRoom(args[0])
	if err != nil {
		return &ops.UsageError{Err: err}
	}
	detail, err := c.rpc.ShowRoom(ctx, &rpc.HeadRequest{Room: room})
	if err != nil {
		return err
	}
	if code := protocol.Code(detail.GetCode()); code != protocol.OK {
		return protocol.Errorf(code, "there is no room %s now; barrage room list shows the existing ones", room)
	}
	shown := view.OfRoom(detail)
	if c.Output == "json" {
		return ops.WriteJSON(c.stdout, shown)
	}
	return writeRoom(c.stdout, shown)
}

func (c *client) history(ctx context.Context, args []string) error {
	room, err := protocol.CanonicalRoom(args[0])
	if err != nil {
		return &ops.UsageError{Err: err}
	}
	request := &rpc.HistoryRequest{
		Room: room, From: c.From, Reverse: c.From == 0,
		Limit: min(c.Limit, protocol.MaxHistory), MaxBytes: pageBytes,
	}
	page, err := c.rpc.RoomHistory(ctx, request)
	if err != nil {
		return err
	}
	if code := protocol.Code(page.GetCode()); code == protocol.NotFound {
		return protocol.Errorf(code, "there is no room %s now; barrage room list shows the existing ones", room)
	} else if code != protocol.OK {
		return protocol.Errorf(code, "room %s: the history has messages %d to %d", room, page.GetFirst(), page.GetHead())
	}
	if protocol.CRC(page.GetRecords()) != page.GetCrc() {
		return protocol.Errorf(protocol.Corrupt, "the records of room %s did not arrive as they were sent", room)
	}
	messages, err := view.OfRecords(page.GetRecords())
	if err != nil {
		return err
	}
	if c.Output == "json" {
		return ops.WriteJSON(c.stdout, messages)
	}
	return writeMessages(c.stdout, messages)
}
