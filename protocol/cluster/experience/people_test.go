package experience

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rights"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A site drives the People of one edge and one step, second by second.
type site struct {
	edge
	people    People
	now       time.Duration
	connected int
	census    Census
}

// An actor makes the attempts of one second.
type actor func(*site)

func newSite(seed uint64, connected int) *site {
	return &site{edge: edge{random: rand.New(rand.NewPCG(seed, 0))}, connected: connected}
}

// run returns when too many people have failed, or else after the duration.
func (s *site) run(duration time.Duration, actors ...actor) (alarmAfter time.Duration, alarm bool) {
	for began := s.now; s.now-began < duration; {
		if s.tick(actors...); s.census.TooMany {
			return s.now - began, true
		}
	}
	return 0, false
}

func (s *site) tick(actors ...actor) {
	s.now += time.Second
	for _, act := range actors {
		act(s)
	}
	if s.now%sampleEvery == 0 {
		s.census = s.people.Count(s.connected, s.now)
	}
}

func (s *site) try(attempt Attempt) { s.people.Observe(attempt, s.now) }

// hashOf stands for the hash of a name.
func hashOf(group, member int) uint64 { return rand.NewPCG(uint64(group), uint64(member)).Uint64() }

// visitors are new people who try once. Every nth of them gets the attempt bad; with 0, none does.
func visitors(perSecond float64, nth int, bad Attempt) actor {
	var due float64
	var count int
	return func(s *site) {
		for due += perSecond; due >= 1; due-- {
			count++
			attempt := Attempt{}
			if nth > 0 && count%nth == 0 {
				attempt = bad
			}
			attempt.Person = s.random.Uint64()
			s.try(attempt)
		}
	}
}

func welcome(perSecond float64) actor { return visitors(perSecond, 0, Attempt{}) }

// repeaters are the same people, who each try again at an interval.
func repeaters(group, people int, interval time.Duration, attempt func(s *site, member int) Attempt) actor {
	return func(s *site) {
		for member := range people {
			if (s.now+time.Duration(member)*time.Second)%interval == 0 {
				try := attempt(s, member)
				try.Person = hashOf(group, member)
				s.try(try)
			}
		}
	}
}

func always(attempt Attempt) func(*site, int) Attempt {
	return func(*site, int) Attempt { return attempt }
}

// cachedToken is shown by a tab whose token expired at a time.
func cachedToken(expired time.Duration) func(*site, int) Attempt {
	return func(s *site, _ int) Attempt { return expiredToken(expired, s.now) }
}

func expiredToken(expired, now time.Duration) Attempt {
	const epoch = 1e9
	return Attempt{Outcome: Expired, Refusal: "expired", TokenExpiry: epoch + int64(expired/time.Second), TokenAge: now - expired}
}

var (
	wrongAudience = Attempt{Outcome: Refused, Refusal: "audience"}
	wrongKey      = Attempt{Kind: Address, Outcome: Refused, Refusal: "signature"}
	blocked       = Attempt{Outcome: Limited, Refusal: "blocked"}
)

// joinsBoth is a new user each second, who joins two rooms. Room 1 is refused.
func joinsBoth(rooms ...uint64) actor {
	return func(s *site) {
		user := s.random.Uint64()
		for _, room := range rooms {
			attempt := map[uint64]Attempt{1: wrongAudience}[room]
			attempt.Person = user
			attempt.Room = room
			s.try(attempt)
		}
	}
}

func TestFaultsAreListedWithinAMinute(t *testing.T) {
	wrongClock := func(s *site, _ int) Attempt { return expiredToken(s.now-time.Hour, s.now) }
	backEnd := Attempt{Kind: BackEnd, Outcome: Refused, Refusal: "forbidden"}

	for name, tc := range map[string]struct {
		fault   []actor
		refusal string
	}{
		"everybody":                      {[]actor{visitors(10, 1, wrongAudience)}, "audience"},
		"everybody of a few":             {[]actor{visitors(0.2, 1, wrongAudience)}, "audience"},
		"a fifth":                        {[]actor{visitors(1, 5, wrongAudience)}, "audience"},
		"a fifth of a crowd":             {[]actor{visitors(2000, 5, wrongAudience)}, "audience"},
		"a fifth, by their addresses":    {[]actor{visitors(3, 5, wrongKey)}, "signature"},
		"a fifth, beside a bot":          {[]actor{visitors(3, 5, wrongAudience), repeaters(1, 1, time.Second, always(wrongKey))}, "audience"},
		"the same users again and again": {[]actor{repeaters(1, 6, 10*time.Second, always(wrongAudience))}, "audience"},
		"the issuer's clock is wrong":    {[]actor{welcome(0.3), repeaters(1, 10, 4*time.Second, wrongClock)}, "expired"},
		"every token has expired":        {[]actor{visitors(3, 1, expiredToken(-time.Hour, 0))}, "expired"},
		"a cache hands out old tokens":   {[]actor{func(s *site) { s.connected = 1000 }, visitors(2, 1, expiredToken(-2*time.Minute, 0))}, "expired"},
		"all show the same old token twice": {[]actor{func(s *site) {
			attempt := expiredToken(0, time.Hour)
			attempt.Person = s.random.Uint64()
			s.try(attempt)
			s.try(attempt)
		}}, "expired"},
		"one of two rooms":              {[]actor{joinsBoth(1, 2)}, "audience"},
		"the other of them":             {[]actor{joinsBoth(2, 1)}, "audience"},
		"no token is renewed":           {[]actor{repeaters(1, 30, 4*time.Second, cachedToken(10*time.Minute))}, "expired"},
		"a word list blocks everything": {[]actor{visitors(3, 1, blocked)}, "blocked"},
		"one back end":                  {[]actor{welcome(10), repeaters(1, 1, 10*time.Second, always(backEnd))}, "forbidden"},
	} {
		for before, rate := range map[string]float64{"quiet": 0, "steady": 1, "busy": 20} {
			s := newSite(1, 20)
			s.now = 5 * time.Minute
			s.run(5*time.Minute, welcome(rate))

			_, alarm := s.run(time.Minute, tc.fault...)

			if !alarm || s.census.Refusal != tc.refusal {
				t.Errorf("%s, on a site that was %s: got %+v, want an alarm with the refusal %q", name, before, s.census, tc.refusal)
			}
		}
	}
}

func TestLockoutLastsUntilPeopleGetIn(t *testing.T) {
	for name, fault := range map[string]actor{
		"new users":          visitors(0.1, 1, wrongAudience),
		"a fifth":            visitors(2, 5, wrongAudience),
		"the same users":     repeaters(1, 6, 30*time.Second, always(wrongAudience)),
		"the same addresses": repeaters(1, 6, 30*time.Second, always(wrongKey)),
	} {
		s := newSite(1, 0)
		s.run(time.Minute, fault)

		for range time.Hour / time.Second {
			if s.tick(fault); !s.census.TooMany {
				t.Fatalf("%s: the alarm has ended after %s, with %+v", name, s.now, s.census)
			}
		}

		repaired := welcome(1)
		for range 40 {
			s.tick(repaired)
		}
		if s.census.TooMany {
			t.Errorf("%s: got %+v, 40 s after the repair", name, s.census)
		}
	}
}

func TestRepairedFaultDoesNotReturnWithOneUser(t *testing.T) {
	s := newSite(1, 20)
	fault := visitors(1, 1, wrongAudience)
	repaired := welcome(1)
	for second := range 75 {
		s.tick(map[bool]actor{true: fault, false: repaired}[second < 10])
	}

	s.tick(fault)

	if _, alarm := s.run(time.Minute, repaired); alarm {
		t.Errorf("got an alarm: %+v", s.census)
	}
}

// retriers are refused, and succeed a second later.
func retriers(perSecond int, first Attempt) actor {
	return func(s *site) {
		for member := range perSecond {
			first.Person = hashOf(int(s.now/time.Second), member)
			s.try(first)
			s.try(Attempt{Person: hashOf(int(s.now/time.Second)-1, member)})
		}
	}
}

func TestOrdinaryRefusalsRaiseNoAlarm(t *testing.T) {
	sixTabs := func(s *site, _ int) Attempt { return expiredToken(-time.Duration(s.random.IntN(6))*time.Minute, s.now) }
	floods := func(s *site, _ int) Attempt {
		if s.now%(5*time.Second) == 0 {
			return Attempt{}
		}
		return Attempt{Outcome: Limited}
	}

	for name, actors := range map[string][]actor{
		"four bots":                 {repeaters(1, 4, time.Second, always(wrongKey))},
		"four refused users":        {repeaters(1, 4, time.Second, always(wrongAudience))},
		"users with six stale tabs": {repeaters(1, 10, time.Second, sixTabs)},
		"tabs of yesterday's show":  {repeaters(1, 200, 30*time.Second, cachedToken(-10*time.Hour))},
		"scanners":                  {visitors(0.05, 1, wrongKey)},
		"retries":                   {retriers(5, Attempt{Outcome: Failed})},
		"new tokens go elsewhere":   {visitors(2, 5, expiredToken(-time.Minute, 0))},
		"flooders":                  {repeaters(1, 20, time.Second, floods)},
		"a word list at work":       {visitors(3, 3, blocked)},
		"a raid that it stops":      {repeaters(1, 6, 5*time.Second, always(Attempt{})), repeaters(2, 50, time.Second, always(blocked))},
		"a bridge with a rude user": {repeaters(1, 1, 5*time.Second, always(Attempt{Kind: BackEnd, Outcome: Limited}))},
		"one in twenty":             {visitors(50, 20, wrongAudience)},
	} {
		s := newSite(1, 20)

		if after, alarm := s.run(20*time.Minute, actors...); alarm {
			t.Errorf("%s: got an alarm after %s: %+v", name, after, s.census)
		}
	}
}

func TestPeopleWhomAWordListStopsAreShown(t *testing.T) {
	s := newSite(1, 20)

	s.run(time.Minute, visitors(2, 2, blocked))

	if got := s.census; got.Failed < got.Tried/3 || got.Refusal != "blocked" || got.TooMany {
		t.Errorf("got %+v, want nearly half of the people blocked, and no alarm", got)
	}
}

func TestBannedRaidersAreForgotten(t *testing.T) {
	s := newSite(1, 20)
	raid := func(s *site, _ int) Attempt {
		if s.now <= 3*time.Second {
			return blocked
		}
		return Attempt{Outcome: Moderated}
	}

	if _, alarm := s.run(10*time.Minute, welcome(0.1), repeaters(1, 200, time.Second, raid)); alarm {
		t.Errorf("got an alarm: %+v", s.census)
	}
}

// Each day has a show with a rush at its start, and a quiet night. All day there are bots, scanners and stale tabs, and one
// visitor in 200 is refused for good. Each show has a raid, and the edge restarts every seven hours.
func TestSimulatedWeekRaisesNoAlarm(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()

	s := newSite(1, 10)
	randomVisitors := func(perSecond float64, attempt Attempt) actor {
		return func(s *site) {
			for range s.events(perSecond / sampleEvery.Seconds()) {
				attempt.Person = s.random.Uint64()
				s.try(attempt)
			}
		}
	}

	for hour := range 7 * 24 {
		rate := 0.05
		s.connected = 10
		if hour%24 == 20 || hour%24 == 21 {
			rate = 5
			s.connected = 2000
		}

		lastShowEnded := time.Duration((hour+2)/24*24-2) * time.Hour
		actors := []actor{
			randomVisitors(rate, Attempt{}),
			randomVisitors(rate/200, wrongAudience),
			randomVisitors(rate/50, expiredToken(0, time.Hour)),
			randomVisitors(0.002, wrongKey),
			repeaters(-1, 2, 2*time.Second, always(wrongKey)),
			repeaters(-2, 30, 30*time.Second, func(s *site, tab int) Attempt {
				return expiredToken(lastShowEnded-time.Duration(tab)*2*time.Minute, s.now) // the viewers had come one by one
			}),
		}
		if hour%24 == 21 {
			actors = append(actors, retriers(1, Attempt{Outcome: Failed}), repeaters(-3, 100, 5*time.Second, always(Attempt{Outcome: Moderated})))
		}

		if hour%7 == 0 {
			s.people = People{}
		}
		if hour%7 == 0 || hour%24 == 20 {
			s.tick(welcome(float64(s.connected)))
		}

		if after, alarm := s.run(time.Hour, actors...); alarm {
			t.Fatalf("got an alarm in hour %d, after %s: %+v", hour, after, s.census)
		}
	}
}

func TestCrowdIsSampled(t *testing.T) {
	const perSecond = 5000
	s := newSite(1, 0)

	s.run(30*time.Second, visitors(perSecond, 25, wrongAudience))

	if got := len(s.people.rosters[User].people); got > maxRoster {
		t.Errorf("the roster has %d people, want at most %d", got, maxRoster)
	}
	want := perSecond * peopleWindows[0].Seconds()
	if got := float64(s.census.Tried); got < 0.9*want || got > 1.1*want {
		t.Errorf("got %.0f people, want about %.0f", got, want)
	}
	if _, alarm := s.run(time.Minute, visitors(1, 1, wrongAudience)); !alarm {
		t.Errorf("after the crowd, got %+v, want an alarm", s.census)
	}
}

func TestOnlyAModeratorsChoiceIsExempt(t *testing.T) {
	mute := func(reason string) *protocol.Error {
		return &protocol.Error{Code: protocol.Muted, Sanction: &wire.Sanction{Reason: reason}}
	}

	for refusal, want := range map[*protocol.Error]Outcome{
		mute("spam"): Moderated,
		mute(rights.MuteByModerators.GetReason()):     Moderated,
		mute(rights.MuteByRole.GetReason()):           Refused,
		{Code: protocol.Forbidden}:                    Refused,
		{Code: protocol.Blocked, Rule: "capitals"}:    Moderated,
		{Code: protocol.Blocked}:                      Limited,
		{Code: protocol.Forbidden, Rule: "admission"}: Limited,
		{Code: protocol.Timeout}:                      Failed,
		{Code: 199}:                                   Refused, // a code of the future
	} {
		if got, isTry := OutcomeOf(refusal); got != want || !isTry {
			t.Errorf("%+v: got the outcome %d, want %d", refusal, got, want)
		}
	}
}

func TestDrainedEdgeForgetsPastFailures(t *testing.T) {
	drain := func(s *site) { s.people.ForgetDeparted(s.now) }
	backEnd := Attempt{Kind: BackEnd, Outcome: Refused, Refusal: "forbidden"}

	for name, tc := range map[string]struct {
		afterwards []actor
		want       bool
	}{
		"not drained":              {nil, true},
		"drained":                  {[]actor{drain}, false},
		"users are still refused":  {[]actor{drain, visitors(1, 1, wrongAudience)}, true},
		"a back end keeps failing": {[]actor{drain, repeaters(1, 1, 25*time.Second, always(backEnd))}, true},
	} {
		s := newSite(1, 0)
		fault := visitors(1, 1, wrongAudience)
		for range 20 {
			s.tick(fault)
		}

		for range 78 { // until the back end's third try is 23 s old
			s.tick(tc.afterwards...)
		}

		if got := s.census.TooMany; got != tc.want {
			t.Errorf("%s: got too many = %t, want %t", name, got, tc.want)
		}
	}
}
