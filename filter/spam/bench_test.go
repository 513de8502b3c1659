//go:build unix

package spam_test

import (
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
	"unicode"

	"github.com/barrage-im/barrage/filter/corpus"
	"github.com/barrage-im/barrage/filter/spam"
)

// chat returns ordinary messages of many users: those in ASCII, or those with Chinese.
func chat(chinese bool) (messages []spam.Message, bytes int) {
	for i, text := range corpus.Clean(4000, 1) {
		han := strings.ContainsFunc(string(text), func(r rune) bool { return unicode.Is(unicode.Han, r) })
		if chinese && han || !chinese && !strings.ContainsFunc(string(text), func(r rune) bool { return r > unicode.MaxASCII }) {
			messages, bytes = append(messages, spam.Message{User: "user-" + strconv.Itoa(i), Text: text}), bytes+len(text)
		}
	}
	return messages, bytes / len(messages)
}

func TestOrdinaryMessagesAllocateNothing(t *testing.T) {
	r := newRoom(everyRule("")...)
	rules := spam.Compile(everyRule(""), nil, nil, true, []string{"spoiler"})
	for _, text := range []string{"well played, see https://example.com/clip", "主播今天状态真好 😀", "GG"} {
		m := r.message("ann", text)
		if n := testing.AllocsPerRun(10, func() {
			r.checker.Check(rules, m, noon)
			r.checker.Saw(rules, m.Room, m.User, m.Text, noon)
			rules.Words(m.Text)
		}); n != 0 {
			t.Errorf("%q: %v allocations", text, n)
		}
	}
}

func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkRules has all ten rules on. Each message has a new key, and the texts come again only after the
// window, so the checker's tables are used all over.
func BenchmarkRules(b *testing.B) {
	usual, raid := spam.Compile(everyRule(""), nil, nil, false, corpus.Words(100)), spam.Compile(everyRule(""), nil, nil, true, nil)
	checker, now := spam.NewChecker(), noon
	var rooms [256]string
	for i := range rooms {
		rooms[i] = "live:" + strconv.Itoa(i)
	}
	for _, language := range []string{"ASCII", "Chinese"} {
		messages, size := chat(language == "Chinese")
		for _, c := range []struct {
			name string
			do   func(spam.Message)
		}{
			{"Check", func(m spam.Message) { checker.Check(usual, m, now) }},
			{"CheckInRaid", func(m spam.Message) { checker.Check(raid, m, now) }},
			{"Saw", func(m spam.Message) { checker.Saw(usual, m.Room, m.User, m.Text, now) }},
			{"CheckInBusyRaid", func(m spam.Message) {
				m.Room, m.User = rooms[0], rooms[m.Key[0]%3] // too few users to end the search early
				checker.Check(raid, m, now)
			}},
			{"SawInRaid", func(m spam.Message) { checker.Saw(raid, m.Room, m.User, m.Text, now) }},
			{"Words", func(m spam.Message) { usual.Words(m.Text) }},
		} {
			b.Run(language+"/"+c.name, func(b *testing.B) {
				b.ReportAllocs()
				key, began := []byte("0123456789abcd--------"), cpuTime(b)
				for i, at, round := 0, 0, 0; b.Loop(); i++ {
					at++
					if at == len(messages) {
						at, round, now = 0, round+1, now.Add(time.Second)
					}
					m := messages[at]
					key[0], key[1], key[2], key[3] = byte(i), byte(i>>8), byte(i>>16), byte(i>>24)
					m.Key, m.Room = key, rooms[round%len(rooms)]
					c.do(m)
				}
				b.ReportMetric(float64(cpuTime(b)-began)/float64(b.N), "cpu-ns/op")
				b.ReportMetric(float64(size), "bytes/message")
			})
		}
	}
}
