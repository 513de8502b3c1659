package webhook

import (
	"cmp"
	"context"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Change has the fields of a webhook that callers may set.
type Change struct {
	URL    string
	Rooms  []string
	Events []string
	Key    *uint32 // nil: as before
	Off    string

	KeepBytes, ReplayMS *uint64                 // nil: as before, or the default
	MaxBodyBytes        *uint32                 // the same
	Headers             []service.WebhookHeader // nil: as before

	// Keys are derived, so they cannot be set. They are accepted if they are unchanged.
	PublicKey, Secret string
}

// Put adds a webhook, or replaces the one of that name.
func (s *Service) Put(ctx context.Context, name string, c Change) (*service.Webhook, error) {
	if s.keys == nil {
		return nil, noSecret()
	}
	if err := s.checkURL(c.URL); err != nil {
		return nil, err
	}

	state := s.cluster.Refresh(ctx)
	if state.Err != nil { // the number of the current key must not be guessed
		return nil, stateUnknownError(state)
	}
	previous := cmp.Or(find(state, name), &rpc.Webhook{ReplayMs: defaultReplayMS})
	level := rpc.AsLevel(state.State.GetLevel())

	hook := &rpc.Webhook{
		Name: name, Url: c.URL, Rooms: c.Rooms, Events: expand(c.Events, level), Key: previous.GetKey(), Off: c.Off,
		KeepBytes: *cmp.Or(c.KeepBytes, &previous.KeepBytes), ReplayMs: *cmp.Or(c.ReplayMS, &previous.ReplayMs),
		MaxBodyBytes: *cmp.Or(c.MaxBodyBytes, &previous.MaxBodyBytes),
	}
	if hook.MaxBodyBytes == rpc.DefaultBodyBytes {
		hook.MaxBodyBytes = 0 // 0 means the default and, unlike an explicit size, needs no higher cluster level
	}

	if c.Headers == nil {
		// These headers have redacted values. restoreSecrets puts the real ones back, if the URL's origin is unchanged.
		c.Headers = service.OfWebhook(previous).Headers
	}
	for _, h := range c.Headers {
		hook.Headers = append(hook.Headers, &rpc.WebhookHeader{Name: h.Name, Value: h.Value})
	}
	if err := restoreSecrets(hook, previous); err != nil {
		return nil, err
	}

	// Check the level of features that are newer than webhooks themselves, because an older core node would not.
	if err := rpc.WebhookFeature(hook).Require(level); err != nil && hook.Level() > rpc.LevelWebhooks {
		return nil, err
	}

	pair := s.keys.pair(name, previous.GetKey())
	setsPublicKey := c.PublicKey != "" && c.PublicKey != pair.PublicText()
	setsSecret := c.Secret != "" && c.Secret != pair.SecretText()
	if setsPublicKey || setsSecret {
		return nil, badArgument("public_key and secret cannot be set; leave them out. To get new ones, raise key by one")
	}
	if c.Key != nil {
		if *c.Key < hook.GetKey() {
			return nil, badArgument("key %d of webhook %s was replaced by key %d; numbers of keys only grow", *c.Key, name, hook.GetKey())
		}
		hook.Key = *c.Key
	}

	if err := s.put(ctx, hook); err != nil {
		return nil, err
	}
	s.cluster.Refresh(ctx) // so that the next request sees it
	v := s.view(hook)
	return &v, nil
}

func badArgument(format string, args ...any) error {
	return protocol.Errorf(protocol.BadArgument, format, args...)
}

// expand replaces each pattern, such as message.*, by the types of events that it matches and
// that the cluster's level has. Core refuses what is unknown or named twice.
func expand(events []string, level uint32) (out []string) {
	for _, pattern := range events {
		matches := slices.DeleteFunc(rpc.EventTypes(), func(kind string) bool {
			needs := (&rpc.Webhook{Events: []string{kind}}).Level()
			return !protocol.MatchPattern(pattern, kind) || needs > max(level, rpc.LevelWebhooks)
		})
		if !strings.Contains(pattern, "*") || len(matches) == 0 {
			out = append(out, pattern)
			continue
		}
		for _, kind := range matches {
			if !slices.Contains(out, kind) && !slices.Contains(events, kind) {
				out = append(out, kind)
			}
		}
	}
	return out
}

// restoreSecrets replaces rpc.Redacted in hook by the secrets of its previous version. They never
// go to another origin, where the caller could read them.
func restoreSecrets(hook, previous *rpc.Webhook) error {
	if previous.GetUrl() != "" && hook.GetUrl() == previous.WithoutSecrets().GetUrl() {
		hook.Url = previous.GetUrl()
	} else if strings.Contains(hook.GetUrl(), rpc.Redacted) {
		return badArgument("url: %s stands for a secret only in the unchanged URL; give the whole URL, with its secrets", rpc.Redacted)
	}

	for _, h := range hook.GetHeaders() {
		if h.GetValue() != rpc.Redacted {
			continue
		}
		i := slices.IndexFunc(previous.GetHeaders(), func(b *rpc.WebhookHeader) bool { return strings.EqualFold(b.GetName(), h.GetName()) })
		switch {
		case i < 0:
			return badArgument("header %.80q is new, so give its value instead of %s", h.GetName(), rpc.Redacted)
		case hook.Origin() != previous.Origin():
			return badArgument("the URL has another scheme, host or port, so give the value of header %s again, or remove the header", h.GetName())
		}
		h.Value = previous.GetHeaders()[i].GetValue()
	}
	return nil
}

// checkURL refuses a URL that could never receive deliveries. Names are resolved later, at each
// connection.
func (s *Service) checkURL(text string) error {
	bad := func(format string, args ...any) error { return badArgument("url: "+format, args...) }
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http":
		return bad("use an address such as https://example.com/barrage")
	case u.Fragment != "":
		return bad("leave out the part after #, which is never sent")
	case u.Scheme == "http" && !s.cfg.Private && !s.cfg.Loopback:
		return bad("use https; http is for private networks, which the setting webhooks.private of barrage serve or barrage federation allows")
	}

	host := u.Hostname()
	if strings.EqualFold(host, "localhost") {
		host = "127.0.0.1"
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		if err := s.addressCheck.check(ip, u.Scheme != "http"); err != nil {
			return bad("%v", err)
		}
	}
	return nil
}
