package activity

import (
	"errors"
	"fmt"
	"hash/maphash"
	"net"
	"sync"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/limit"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// hashSeed keeps clients from choosing whether they are in a sample.
var hashSeed = maphash.MakeSeed()

// A Person is whoever makes an attempt. The zero value is nobody, and is not counted.
type Person struct {
	kind experience.Kind
	hash uint64
	name string // of a back end, which an operator has to find
}

// PersonOf returns the user or the back end that a token names, or nobody for a canary.
func PersonOf(claims *auth.Claims) Person { return personNamed(claims.User, claims.Service) }

func personNamed(user string, isBackEnd bool) Person {
	if experience.IsCanaryUser(user) {
		return Person{}
	}

	person := Person{kind: experience.User, hash: maphash.String(hashSeed, user)}
	if isBackEnd {
		person.kind = experience.BackEnd
		person.name = user
	}
	return person
}

// PersonAt returns a client that has shown no validly signed token.
func PersonAt(address net.Addr) Person {
	return Person{kind: experience.Address, hash: maphash.String(hashSeed, limit.AddressKey(address))}
}

func (p Person) isNobody() bool { return p == Person{} }

// A step counts the people who try one thing. Any goroutine may use it.
type step struct {
	mu     sync.Mutex // guards the field below
	people experience.People
}

func (s *step) observe(person Person, attempt experience.Attempt) {
	if person.isNobody() {
		return
	}
	attempt.Kind = person.kind
	attempt.Person = person.hash
	if person.name != "" && attempt.Refusal != "" {
		attempt.Refusal += fmt.Sprintf(", for %.40q", person.name)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.people.Observe(attempt, sinceStart())
}

func (s *step) succeeded(person Person) { s.ended(person, "", nil) }

func (s *step) refused(person Person, refusal *protocol.Error) { s.ended(person, "", refusal) }

// ended counts an attempt, which has succeeded if refusal is nil. room is set for a join.
func (s *step) ended(person Person, room string, refusal *protocol.Error) {
	attempt := experience.Attempt{Outcome: experience.Succeeded}
	if room != "" {
		attempt.Room = maphash.String(hashSeed, room)
	}

	if refusal != nil {
		var isTry bool
		if attempt.Outcome, isTry = experience.OutcomeOf(refusal); !isTry {
			return
		}
		attempt.Refusal = refusal.Code.Name()
	}
	s.observe(person, attempt)
}

// tokenRefused counts an error of a verifier. A token with a valid signature names a real person, whatever else is wrong with it.
// A token that only claims to be a back end's is believed if it comes from where back ends are.
func (s *step) tokenRefused(address net.Addr, fromBackEnds bool, err error) {
	refusal, isKnown := errors.AsType[*auth.Refusal](err)
	if !isKnown {
		s.observe(PersonAt(address), experience.Attempt{Outcome: experience.Refused, Refusal: protocol.CloseUnauthenticated.Name()})
		return
	}

	attempt := experience.Attempt{Refusal: "token " + refusal.Reason}
	attempt.Outcome, _ = experience.OutcomeOf(refusal.Err)
	switch {
	case refusal.Holder == "" && refusal.Service && fromBackEnds:
		s.observe(personNamed(limit.AddressKey(address), true), attempt)
		return
	case refusal.Holder == "":
		s.observe(PersonAt(address), attempt)
		return
	}

	if refusal.Err.Code == protocol.CloseTokenExpired && !refusal.Expires.IsZero() {
		attempt.Outcome = experience.Expired
		attempt.TokenExpiry = refusal.Expires.Unix()
		attempt.TokenAge = time.Since(refusal.Expires)
	}
	s.observe(personNamed(refusal.Holder, refusal.Service), attempt)
}

func (s *step) count(connected int) experience.Census {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.people.Count(connected, sinceStart())
}

func (s *step) forgetDeparted() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.people.ForgetDeparted(sinceStart())
}

func sinceStart() time.Duration { return time.Duration(steady.Nano(time.Now())) }
