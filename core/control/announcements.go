package control

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Announced events are for the predictors. Control does not interpret them, because time zones differ between
// versions and machines. They are not part of State, so edges are not sent them.

// Limits of announced events. All of them fit into one response.
const (
	MaxAnnouncements = 5_000
	maxDefinition    = 1 << 10 // in bytes; enough for an event with 50 exceptions
	maxEventName     = 128     // in bytes
)

func announcementKey(name string) []byte { return append([]byte{keyAnnouncement}, name...) }

// announce adds an event, or replaces the one of that name.
func (c *Control) announce(actor string, in *rpc.Announce) *protocol.Error {
	if err := rpc.FeatureAnnouncements.Require(c.Level()); err != nil {
		return err
	}

	old, exists := c.announcements[in.GetName()]
	switch {
	case in.GetName() == "" || len(in.Name) > maxEventName:
		return protocol.Errorf(protocol.BadArgument, "an event's name must have 1 to %d bytes", maxEventName)
	case in.Definition == "" || len(in.Definition) > maxDefinition:
		return protocol.Errorf(protocol.TooLarge, "an event must have 1 to %d bytes in JSON: remove past dates from except", maxDefinition)
	case !exists && len(c.announcements) >= MaxAnnouncements:
		return protocol.Errorf(protocol.Forbidden, "there are already %d events, which is the limit: remove some, and announce only large ones", MaxAnnouncements)
	case old.GetDefinition() == in.Definition: // a back end may repeat its list without filling the audit log
		return nil
	}

	a := &rpc.Announcement{Name: in.Name, Definition: in.Definition}
	if in.KeepMs > 0 {
		a.UntilMs = c.time + int64(min(in.KeepMs, maxTime))
	}
	c.addAnnouncement(a)
	c.putMessage(announcementKey(a.Name), a)
	c.record(actor, "put_event", a.Name+" "+a.Definition)
	return nil
}

func (c *Control) addAnnouncement(a *rpc.Announcement) {
	c.announcements[a.Name] = a
	if a.UntilMs != 0 {
		c.nextExpiry = min(c.nextExpiry, a.UntilMs)
	}
}

func (c *Control) removeAnnouncement(actor, name string) *protocol.Error {
	if err := rpc.FeatureAnnouncements.Require(c.Level()); err != nil {
		return err
	}
	if c.announcements[name] == nil {
		return protocol.Errorf(protocol.NotFound, "unknown event %.80q", name)
	}
	c.dropAnnouncement(name)
	c.record(actor, "remove_event", name)
	return nil
}

func (c *Control) dropAnnouncement(name string) {
	delete(c.announcements, name)
	c.batch.Delete(announcementKey(name))
}

func (c *Control) expireAnnouncements() {
	var expired []string
	for name, a := range c.announcements {
		switch {
		case a.UntilMs == 0:
			// The event never expires.
		case c.time > a.UntilMs:
			expired = append(expired, name)
		default:
			c.nextExpiry = min(c.nextExpiry, a.UntilMs)
		}
	}

	slices.Sort(expired) // every replica writes the same batch
	for _, name := range expired {
		c.dropAnnouncement(name)
	}
}

func (c *Control) loadAnnouncement(key, content []byte) bool {
	a := &rpc.Announcement{}
	if proto.Unmarshal(content, a) != nil || a.Name != string(key[1:]) {
		return false
	}
	c.addAnnouncement(a)
	return true
}

// Announcements returns the announced events, by name. They are shared and never changed.
func (c *Control) Announcements() (list []*rpc.Announcement) {
	for _, name := range slices.Sorted(maps.Keys(c.announcements)) {
		list = append(list, c.announcements[name])
	}
	return list
}
