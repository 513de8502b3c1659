package access

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestBypasses(t *testing.T) {
	for _, tc := range []struct {
		setting, own, other string
		want                bool
	}{
		{Hook, "", Present, true},
		{Hook, Present, "", false},
		{Admission, "", Present, true},
		{AdmissionConnect, "open", "closed", true},
		{AdmissionConnect, "off", "open", true},
		{AdmissionConnect, "open", "off", false},
		{AdmissionConnect, "closed", "open", false},
		{TokenKeys, "a b", "a", true},
		{TokenKeys, "a", "a b", false},
		{FilterKeys, "a", "a b", true},
		{FilterKeys, "a b", "a", false},
		{Audience, "", "chat", true},
		{Audience, "chat shop", "chat", true},
		{Audience, "chat", "chat shop", false},
		{Prefix, "", "shop:", true},
		{Origins, "*", "https://example.com", true},
		{AllowNoExpiry, Present, "", true},
		{AllowNoExpiry, "", Present, false},
	} {
		own := Set{tc.setting: strings.Fields(tc.own)}

		differences := own.Compare(Set{tc.setting: strings.Fields(tc.other)})

		if len(differences) != 1 || differences[0].Bypasses() != tc.want {
			t.Errorf("%s, %q against %q: got %v, want one difference, with Bypasses %t", tc.setting, tc.own, tc.other, differences, tc.want)
		}
	}
}

func TestLongValuesAreShortenedAndStillDiffer(t *testing.T) {
	var origins []string
	for i := range 200 {
		origins = append(origins, fmt.Sprintf("https://%d.example.com", i))
	}
	a, b := Set{}, Set{}

	a.Put(Origins, origins[1:]...)
	b.Put(Origins, origins[:len(origins)-1]...)

	if got := Describe(a[Origins]); len(got) > maxValueBytes {
		t.Errorf("got %d bytes, want at most %d", len(got), maxValueBytes)
	}
	if len(a.Compare(b)) != 1 {
		t.Errorf("%v and %v are taken for the same", a, b)
	}
}

func TestAgeRestartsWithANewValue(t *testing.T) {
	var history History
	start := time.Unix(1000, 0)
	history.Report(Set{TokenKeys: {"old"}, Hook: nil}, start)
	history.Report(Set{TokenKeys: {"new"}, Hook: nil}, start.Add(time.Minute))

	var got []string
	for _, g := range history.Report(Set{TokenKeys: {"new"}, Hook: nil}, start.Add(90*time.Second)) {
		got = append(got, fmt.Sprint(g.GetSetting(), " ", g.GetAgeS()))
	}

	if want := []string{"auth.keys 30", "filter.hook.address 90"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
