// Package room is the command "barrage room". With it operators read rooms and their
// history, moderate them and set their policies. It uses the Operator service of a
// core node.
package room

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/export"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

const patternNote = `
ROOM may be a pattern such as 'live:*', which covers all rooms that match it now or later.
If a user id begins with -, write -- before it and put both after all flags.`

// Command returns the command "barrage room".
func Command() *cli.Command {
	plain := operator.Defaults()
	withLimit := limitOptions{Options: plain, Limit: 100}
	withReason := reasonOptions{Options: plain}
	withDuration := sanctionOptions{reasonOptions: withReason}

	group := &cli.Command{
		Name: "room", Summary: "Inspect and moderate rooms, and set their policies", About: operator.About,
		Commands: []*cli.Command{
			{
				Name: "list", Args: "[PATTERN]", Summary: "List rooms by name",
				Examples: "barrage room list\nbarrage room list 'live:*' --limit 1000",
				Action:   operator.Do(withLimit, list),
			},
			{Name: "show", Args: "ROOM", Summary: "Show a room and its effective policy", Examples: "barrage room show lobby", Action: operator.Do(plain, show)},
			{
				Name: "history", Args: "ROOM", Summary: "Print the messages of a room",
				Examples: "barrage room history lobby\nbarrage room history lobby --from 1 --limit 20\nbarrage room history lobby --since 15m",
				Action:   operator.Do(historyOptions{limitOptions: withLimit}, history),
			},
			{
				Name: "export", Args: "ROOM", Summary: "Export a room's messages in a time range, as JSON Lines or CSV",
				About:    "Retracted and withheld messages are left out. A time without a zone is local. --timeout\napplies to each page. If the export ends early, its last line says so, and the command fails.",
				Examples: "barrage room export lobby --from 2h > lobby.jsonl\nbarrage room export lobby --from '2026-05-01 20:00' --to 2026-05-02 --format csv > lobby.csv",
				Action:   cli.Do(func() exportOptions { return exportOptions{Options: plain, Format: export.JSONLines} }, exportRoom),
			},
			{
				Name: "trace", Args: "ROOM SEQ", Summary: "Show the path of a message through edges and core nodes",
				About:    "Edges trace slow messages, and the share of all messages that tracing.share sets.",
				Examples: "barrage room trace lobby 42",
				Action:   operator.Do(plain, showTrace),
			},
			{Name: "policy", Summary: "Show or set the policies of all rooms", Commands: []*cli.Command{
				{
					Name: "show", Args: "[VERSION]", Summary: "Print the current or earlier policies, as a file that set accepts",
					Examples: "barrage room policy show\nbarrage room policy show 3", Action: operator.Do(plain, showPolicies),
				},
				{
					Name: "history", Summary: "List the stored versions of the policies",
					Examples: "barrage room policy history", Action: operator.Do(plain, policyHistory),
				},
				{
					Name: "diff", Args: "[FROM] [TO]", Summary: "Compare two versions of the policies",
					About:    "TO is the current version by default, and FROM the one before it.",
					Examples: "barrage room policy diff\nbarrage room policy diff 3 5", Action: operator.Do(plain, diffPolicies),
				},
				{
					Name: "apply", Args: "FILE", Summary: "Add or replace the policies in a YAML file, and keep the others",
					About:    "Each policy replaces the whole policy with the same pattern. A new one goes before the first\npolicy that matches all of its rooms, or else last. Otherwise the command works like set.",
					Examples: "barrage room policy apply live.yaml",
					Action:   operator.Do(policyOptions{Options: plain}, applyPolicies),
				},
				{
					Name: "set", Args: "FILE", Summary: "Replace all policies with those in a YAML file",
					About:    "If the file has a version, the command fails when the policies have changed since then.\nRooms move if they get another placement. That can add shards, which are never merged.\nA change needs --accept-loss if rooms would lose messages or confinement as a side effect.",
					Examples: "barrage room policy set policies.yaml --dry-run\nbarrage room policy set policies.yaml",
					Action:   operator.Do(policyOptions{Options: plain}, setPolicies),
				},
			}},
			{
				Name: "audit", Summary: "Show who changed what",
				Examples: "barrage room audit --room lobby",
				Action:   operator.Do(auditOptions{limitOptions: withLimit}, audit),
			},
			{
				Name: "settings", Args: "ROOM", Summary: "Show or change a room's own settings", Group: moderation,
				About:    "Each flag replaces one setting, and an empty value resets it. The others stay as they are.",
				Examples: "barrage room settings lobby\nbarrage room settings lobby --writers tags --tags subscriber --pin 42\nbarrage room settings lobby --raid=false --words ''",
				Action:   operator.Do(settingsOptions{Options: plain}, settings),
			},
			{
				Name: "review", Args: "ROOM", Summary: "List the messages that wait for a moderator", Group: moderation,
				Examples: "barrage room review lobby\nbarrage room review lobby --decided",
				Action:   operator.Do(reviewOptions{limitOptions: withLimit}, review),
			},
			{
				Name: "approve", Args: "ROOM ITEM", Summary: "Publish a held message, or keep a reported one", Group: moderation,
				Examples: "barrage room approve lobby 7",
				Action:   operator.Do(withReason, decide(protocol.Approve)),
			},
			{
				Name: "deny", Args: "ROOM ITEM", Summary: "Refuse a held message, or retract a reported one", Group: moderation,
				Examples: "barrage room deny lobby 7 --reason advertising",
				Action:   operator.Do(withReason, decide(protocol.Deny)),
			},
			{
				Name: "mute", Args: "ROOM USER", Summary: "Stop a user from publishing", About: patternNote, Group: moderation,
				Examples: "barrage room mute lobby ann --for 10m --reason spam",
				Action:   operator.Do(withDuration, mute),
			},
			{
				Name: "unmute", Args: "ROOM USER", Summary: "Let a muted user publish again", About: patternNote, Group: moderation,
				Examples: "barrage room unmute lobby ann",
				Action:   operator.Do(plain, lift(protocol.Unmute, "is not muted")),
			},
			{
				Name: "ban", Args: "ROOM USER", Summary: "Remove a user from a room, and keep them out", About: patternNote, Group: moderation,
				Examples: "barrage room ban lobby eve --purge --reason spam\nbarrage room ban 'live:*' eve --for 24h --keep-longer",
				Action:   operator.Do(withDuration, ban),
			},
			{
				Name: "unban", Args: "ROOM USER", Summary: "Let a banned user join again", About: patternNote, Group: moderation,
				Examples: "barrage room unban lobby eve",
				Action:   operator.Do(plain, lift(protocol.Unban, "is not banned")),
			},
			{
				Name: "sanctions", Args: "ROOM", Summary: "List the mutes and bans in a room", Group: moderation,
				Examples: "barrage room sanctions lobby\n# List the sanctions that were set for patterns:\nbarrage room sanctions '*'",
				Action:   operator.Do(plain, sanctions),
			},
			{
				Name: "slow", Args: "ROOM INTERVAL|off", Summary: "Set the minimum interval between a user's messages", Group: moderation,
				About:    "The slow mode has no end time. With off, the room returns to the slow mode of its policy.",
				Examples: "barrage room slow lobby 5s\nbarrage room slow lobby off",
				Action:   operator.Do(plain, slow),
			},
			{
				Name: "retract", Args: "ROOM SEQ", Summary: "Remove one message", Group: moderation,
				Examples: "barrage room retract lobby 42 --epoch 2n9c --reason 'off topic'",
				Action:   operator.Do(retractOptions{reasonOptions: withReason}, retract),
			},
			{
				Name: "purge", Args: "ROOM USER", Summary: "Remove all of a user's messages from a room", Group: moderation,
				Examples: "barrage room purge lobby eve --reason spam",
				Action:   operator.Do(withReason, purge),
			},
			{
				Name: "clear", Args: "ROOM", Summary: "Empty a room's chat for its viewers", Group: moderation,
				About:    "Operators, back ends and exports still get the messages; barrage room delete removes them.\nThe pin goes too, unless it is locked. A track cannot be cleared.\nUntil an upgrade is complete (see barrage core level), a clearing still deletes the messages.\nThe command then warns, and asks at a terminal.",
				Examples: "barrage room clear lobby --reason raid",
				Action:   cli.Do(func() clearOptions { return clearOptions{reasonOptions: withReason} }, clearRoom),
			},
			{
				Name: "disconnect", Args: "USER", Summary: "End a user's connections, and revoke their tokens or console access", Group: moderation,
				About:    "--revoke refuses the chat tokens, console links, admin tokens and sessions that were issued to\nthat name so far, by core's clock. New ones work.",
				Examples: "barrage room disconnect ann\nbarrage room disconnect olga --revoke",
				Action:   operator.Do(disconnectOptions{Options: plain}, disconnect),
			},
			{
				Name: "erase", Args: "USER [PATTERN]", Summary: "Remove all of a user's messages from every room", Group: moderation,
				About:    "PATTERN limits the rooms. --timeout applies to each batch of rooms. If the command is\ninterrupted, it is safe to repeat.",
				Examples: "barrage room erase eve --reason 'account deleted'\nbarrage room erase eve 'live:*'",
				Action:   cli.Do(func() reasonOptions { return withReason }, erase),
			},
			{
				Name: "delete", Args: "ROOM", Summary: "Delete a room or a track", Group: moderation,
				About:    "Deletes the room's messages, settings, review queue and moderation feed. Mutes and bans stay.\nMembers stay joined and may write again. This cannot be undone: a restore applies the deletion\nagain if one of its sources has a record of it.",
				Examples: "barrage room delete video:42 --reason 'video removed'\nbarrage room delete video:42 --yes",
				Action:   cli.Do(func() deleteOptions { return deleteOptions{Options: plain} }, deleteRoom),
			},
		},
	}
	addFormerFlags(group)
	return group
}

// moderation is the heading under which the help lists the moderation commands.
const moderation = "Moderation"

// pageRooms is the number of rooms in one request.
const pageRooms = 500

type limitOptions struct {
	operator.Options `yaml:",inline"`

	Limit uint32 `yaml:"limit" short:"n" help:"maximum number of rows"`
}

// Validate returns an error if the options cannot work.
func (o limitOptions) Validate() error {
	if o.Limit == 0 {
		return errors.New("--limit must be greater than 0")
	}
	return o.Options.Validate()
}

type historyOptions struct {
	limitOptions `yaml:",inline"`

	From  uint64 `yaml:"from" value:"SEQ" help:"first message to show (default: show the latest messages)"`
	Since string `yaml:"since" value:"TIME" help:"show messages from this time on, such as 2026-05-01T20:00:00Z, or 15m for 15 minutes ago"`
}

// sinceMS returns --since in Unix milliseconds, or 0 if it is not given.
func (o *historyOptions) sinceMS(now time.Time) (uint64, error) {
	if o.Since != "" && o.From != 0 {
		return 0, errors.New("give either --from or --since, not both")
	}
	return parseTime("--since", o.Since, now)
}

// parseTime returns a flag's time in Unix milliseconds, or 0 if it is empty. A time without a zone is local.
// It accepts times such as "2026-05-01 20:00", and durations such as "15m" for 15 minutes ago.
// Times up to the start of 1970 become 1, because 0 means that the flag is not set.
func parseTime(flag, text string, now time.Time) (uint64, error) {
	if text == "" {
		return 0, nil
	}
	if ago, err := human.ParseDuration(text); err == nil && ago >= 0 {
		return uint64(max(now.Add(-ago).UnixMilli(), 1)), nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if at, err := time.ParseInLocation(layout, strings.Replace(text, " ", "T", 1), now.Location()); err == nil {
			return uint64(max(at.UnixMilli(), 1)), nil
		}
	}
	return 0, fmt.Errorf("%s %q: give a time such as 2026-05-01T20:00:00Z, or a duration such as 15m", flag, text)
}

func list(ctx context.Context, c operator.Call, o *limitOptions) error {
	pattern := "*"
	if len(c.Args) == 1 {
		pattern = c.Args[0]
	}

	rooms := []service.Room{} // an empty list is [] in JSON
	cursor := ""
	for len(rooms) < int(o.Limit) {
		page, err := service.ListRooms(ctx, c.Core, pattern, cursor, min(o.Limit-uint32(len(rooms)), pageRooms))
		if err != nil {
			return err
		}
		rooms = append(rooms, page.Rooms...)
		cursor = page.Cursor
		if cursor == "" || len(page.Rooms) == 0 {
			break
		}
	}
	return writeList(c, rooms, cursor != "", writeRooms)
}

func show(ctx context.Context, c operator.Call, _ *operator.Options) error {
	room, err := protocol.CanonicalRoom(c.Args[0])
	if err != nil {
		return &ops.UsageError{Err: err}
	}

	shown, err := service.ReadRoom(ctx, c.Core, room)
	if refusal, ok := errors.AsType[*protocol.Error](err); ok {
		return protocol.Errorf(refusal.Code, "there is no room %s; see barrage room list", room)
	}
	if err != nil {
		return err
	}
	if c.JSON {
		return ops.WriteJSON(c.Out, shown)
	}
	return writeRoom(c.Out, *shown)
}

func history(ctx context.Context, c operator.Call, o *historyOptions) error {
	room, err := protocol.CanonicalRoom(c.Args[0])
	if err != nil {
		return &ops.UsageError{Err: err}
	}
	since, err := o.sinceMS(time.Now())
	if err != nil {
		return &ops.UsageError{Err: err}
	}

	h, err := service.ReadHistory(ctx, c.Core, room, o.From, since, o.Limit)
	if errors.Is(err, &protocol.Error{Code: protocol.NotFound}) {
		// A feed is created when it is first used, so even a busy room may have none.
		if protocol.IsFeed(room) {
			return protocol.Errorf(protocol.NotFound, "the moderation feed %s has no entries: nothing was blocked, held or flagged lately, or the room's name is wrong", room)
		}
		return protocol.Errorf(protocol.NotFound, "there is no room %s; see barrage room list", room)
	}
	if err != nil {
		return err
	}

	// The table and the list have no place for the epoch of all messages.
	for i := range h.Messages {
		h.Messages[i].Epoch = h.Epoch
	}
	if err := writeList(c, h.Messages, h.More, writeMessages); err != nil || c.JSON {
		return err
	}
	_, err = fmt.Fprintln(c.Err, "these seqs are of the epoch", h.Epoch)
	return err
}
