package edgenode

import (
	"strings"
	"testing"
)

func TestAnybodyComesInWithoutAToken(t *testing.T) {
	for name, want := range map[string]struct{ user, name string }{
		"Ann Lee": {"ann-lee", "Ann Lee"}, "山田\u3000太郎": {"山田-太郎", "山田 太郎"}, " John  Smith\n": {"john-smith", "John Smith"},
		"O'Brien": {"o'brien", "O'Brien"}, "🎉": {"guest-", "🎉"}, "\u202e": {"guest-", ""}, strings.Repeat("n", 500): {strings.Repeat("n", 128), strings.Repeat("n", 128)},
	} {
		got, err := anonymous{}.Verify(t.Context(), anonymousPrefix+name)
		if err != nil {
			t.Fatalf("%+q: got %v, want no error", name, err)
		}
		if !strings.HasPrefix(got.User, want.user) {
			t.Errorf("%+q: User: got %q, want the prefix %q", name, got.User, want.user)
		}
		if got.Name != want.name {
			t.Errorf("%+q: Name: got %v, want %v", name, got.Name, want.name)
		}
	}
}
