package ops

import (
	"os"
	"regexp"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

// mapped is how much of the program's file this process has in memory, in KiB.
func mapped(t *testing.T) int {
	t.Helper()
	b, err := os.ReadFile("/proc/self/status")
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`RssFile:\s+(\d+) kB`).FindSubmatch(b)
	if found == nil {
		t.Skip("this kernel does not say what of a file is in memory")
	}
	n, err := strconv.Atoi(string(found[1]))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestPagesThatOnlyTheStartNeededAreGivenBack(t *testing.T) {
	programPages(func(begin, size uintptr) { // as if the start had used all of it
		if _, _, err := unix.Syscall(unix.SYS_MADVISE, begin, size, unix.MADV_POPULATE_READ); err != 0 {
			t.Skipf("this kernel cannot read pages ahead: %v", err)
		}
	})
	before := mapped(t)
	releasePages()
	if after := mapped(t); after > before*2/3 {
		t.Errorf("%d KiB of the program's file were in memory, and %d KiB are left", before, after)
	}
}
