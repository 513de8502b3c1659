package demo

import (
	"context"
	_ "embed"
	"math/rand/v2"
	"strings"
	"time"
)

// chatInterval is slow enough to read along. It must stay below a second, because clients notice
// a silent edge within seconds only in a room that is so busy (ADR 67).
const chatInterval = 850 * time.Millisecond

// chatScript has a message in each line. It lasts over a minute, so spam rules see no repeats.
//
//go:embed chat.txt
var chatScript string

// chat lets the viewers take turns with the lines of the script until ctx ends.
func (a *audience) chat(ctx context.Context) {
	lines := strings.Split(strings.TrimSpace(chatScript), "\n")
	next := rand.IntN(len(lines)) // a restart should not repeat what is still on the page

	every(ctx, chatInterval, func() {
		if speaker := a.nextSpeaker(); speaker != nil {
			speaker.say(lines[next])
			next = (next + 1) % len(lines)
		}
	})
}

// nextSpeaker returns the viewer who has been quiet for longest, or nil if nobody may speak.
// The viewers of a region that is down get their turn once they have moved.
func (a *audience) nextSpeaker() *viewer {
	var online []*viewer
	for _, region := range a.cfg.Regions {
		if region.downFor() > 0 {
			continue
		}
		for _, viewers := range a.connectedTo(region.Name) {
			online = append(online, viewers...)
		}
	}

	// The random order mixes the regions of those who have not spoken yet.
	var speaker *viewer
	var earliest time.Time
	for _, i := range rand.Perm(len(online)) {
		lastSpoke, allowed := online[i].maySpeak()
		if allowed && (speaker == nil || lastSpoke.Before(earliest)) {
			speaker = online[i]
			earliest = lastSpoke
		}
	}
	return speaker
}
