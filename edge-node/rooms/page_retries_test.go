package rooms

import (
	"testing"
	"time"
)

func TestRefusedPagesReturnOneAfterAnother(t *testing.T) {
	var retries pageRetries
	now := time.Now()

	perSecond := map[int64]int{}
	for range 8000 {
		perSecond[(retries.refuse(now).RetryAfter-1)/1000]++
	}
	for second, count := range perSecond {
		if count > 1000 {
			t.Errorf("%d requests return in second %d, want at most 1,000", count, second)
		}
	}

	for range 8000 {
		if wait := retries.refuse(now).RetryAfter; wait > 10_000 {
			t.Fatalf("a request must wait %d ms, want at most 10 s", wait)
		}
	}

	if wait := retries.refuse(now.Add(time.Minute)).RetryAfter; wait != 500 {
		t.Errorf("after the crowd, a request must wait %d ms, want 500", wait)
	}
}
