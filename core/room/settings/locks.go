package settings

import (
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// lockedField stands for the locks among the names of changed settings.
const lockedField = "locked"

// restrictions are the settings that an operator locks by setting them.
var restrictions = []string{"writers", "tags", "slow_mode_ms", "raid", "words", "spam"}

// checkLocks returns why a command must not change some settings, or "".
func checkLocks(m *rpc.Moderate, old, next *wire.Settings, changed []string) string {
	// A change that would weaken raid mode is subject to the lock on raid.
	shortensSlowMode := slices.Contains(changed, "slow_mode_ms") && fasterThanRaid(next)
	if old.Raid && (shortensSlowMode || allowsNewHosts(old, next)) {
		changed = append(slices.Clone(changed), "raid")
	}

	for _, name := range changed {
		if m.Rank != uint32(rpc.Rank_OPERATOR) && isLocked(old, name) {
			return fmt.Sprintf("an operator has locked the setting %s; ask the operator to change or unlock it", name)
		}
	}
	return ""
}

// isLocked reports whether an operator has locked a setting. If writers is locked to users with certain tags, the
// tags are locked too, because changing them would lift that restriction.
func isLocked(settings *wire.Settings, name string) bool {
	return slices.Contains(settings.Locked, name) || name == "tags" && settings.Writers == protocol.WritersTags && isLocked(settings, "writers")
}

func fasterThanRaid(settings *wire.Settings) bool {
	return settings.SlowModeMs != 0 && settings.SlowModeMs < rpc.RaidSlowModeMS
}

func allowsNewHosts(old, next *wire.Settings) bool {
	var known []string
	for _, rule := range old.Spam {
		known = append(known, rule.Allow...)
	}
	return slices.ContainsFunc(next.Spam, func(rule *wire.SpamRule) bool {
		return slices.ContainsFunc(rule.Allow, func(host string) bool { return !slices.Contains(known, host) })
	})
}

// applyLocks updates the locks for an operator's command. If the command turns on raid mode, applyLocks also clears an
// unlocked slow mode that would let users write faster than raid mode does.
func applyLocks(m *rpc.Moderate, next *wire.Settings) {
	next.Locked = locksAfter(m, next)

	set := m.Configure.GetSet()
	raidWithoutSlowMode := set.GetRaid() && set.GetSlowModeMs() == 0
	if raidWithoutSlowMode && fasterThanRaid(next) && !isLocked(next, "slow_mode_ms") {
		next.SlowModeMs = 0
	}
}

// locksAfter returns the locks after an operator's command. next has its new values, and the old locks.
func locksAfter(m *rpc.Moderate, next *wire.Settings) []string {
	named := protocol.ChangedSettings(m.Configure)
	locked := func(name string) bool {
		switch {
		case m.Locks != nil: // the command lists all locks
			return slices.Contains(m.Locks.Settings, name)
		case slices.Contains(named, name) && slices.Contains(restrictions, name): // setting it locks it, clearing it unlocks it
			return next.ProtoReflect().Has(settingField(name))
		case name == "tags" && slices.Contains(named, "writers"): // limiting writers to tags locks the tags too: see isLocked
			return next.Writers == protocol.WritersTags
		}
		return slices.Contains(next.Locked, name)
	}
	return slices.DeleteFunc(protocol.SettingNames(), func(name string) bool { return !locked(name) })
}

// Locked returns a copy of the settings with only the locks and the locked values. It is used when a room is deleted, so
// it leaves out the pinned message and the data even if they are locked.
func Locked(settings *wire.Settings) *wire.Settings {
	toClear := slices.DeleteFunc(protocol.SettingNames(), func(name string) bool {
		return isLocked(settings, name) && name != "pinned" && name != "data"
	})
	return patched(settings, &wire.Configure{Clear: toClear})
}
