package activity

import (
	"errors"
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

	s.mu.Lock()
	defer s.mu.Unlock()
	s.people.Observe(attempt, sinceStart())
}

func (s *step) succeeded(person Person) {
	s.observe(person, experience.Attempt{Outcome: experience.Succeeded})
}

func (s *step) refused(person Person, refusal *protocol.Error) {
	if outcome, isTry := experience.OutcomeOf(refusal); isTry {
		s.observe(person, experience.Attempt{Outcome: outcome, Refusal: refusal.Code.Name()})
	}
}

// tokenRefused counts an error of a verifier. A token with a valid signature names a real person, whatever else is wrong with it.
func (s *step) tokenRefused(address net.Addr, err error) {
	refusal, isKnown := errors.AsType[*auth.Refusal](err)
	if !isKnown {
		s.observe(PersonAt(address), experience.Attempt{Outcome: experience.Refused, Refusal: protocol.CloseUnauthenticated.Name()})
		return
	}

	attempt := experience.Attempt{Refusal: "token " + refusal.Reason}
	attempt.Outcome, _ = experience.OutcomeOf(refusal.Err)
	if refusal.Holder == "" {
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

func sinceStart() time.Duration { return time.Duration(steady.Nano(time.Now())) }
