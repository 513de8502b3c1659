package ops

import (
	"bufio"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// releasePages removes the pages of the program's file from this process's memory. All
// subcommands are one program, and its start touches most of it; a process then needs a
// small part, which the kernel maps again when it is used. The file stays in the page
// cache, but the kernel may evict its unused pages first.
func releasePages() {
	programPages(func(begin, size uintptr) {
		for _, advice := range []uintptr{unix.MADV_COLD, unix.MADV_DONTNEED} { // older kernels refuse MADV_COLD
			_, _, _ = unix.Syscall(unix.SYS_MADVISE, begin, size, advice)
		}
	})
}

// programPages calls f for each part of the program's file in memory that is the same as
// on disk. A dynamic linker writes addresses into other parts before it makes them
// read-only. Dropping those parts would lose the addresses.
func programPages(f func(begin, size uintptr)) {
	program, err := os.Executable()
	if err != nil {
		return
	}
	maps, err := os.Open("/proc/self/smaps")
	if err != nil {
		return
	}
	defer func() { _ = maps.Close() }()
	var begin, end uint64 // a part of the program's file that cannot be written; end 0: none
	for lines := bufio.NewScanner(maps); lines.Scan(); {
		field := strings.Fields(lines.Text())
		switch {
		case len(field) >= 5 && !strings.HasSuffix(field[0], ":"): // addresses, permissions, offset, device, inode, path
			begin, end = 0, 0
			if len(field) == 6 && field[5] == program && !strings.Contains(field[1], "w") {
				from, to, _ := strings.Cut(field[0], "-")
				begin, _ = strconv.ParseUint(from, 16, 64) // the kernel writes valid numbers
				end, _ = strconv.ParseUint(to, 16, 64)
			}
		case len(field) == 3 && field[0] == "Anonymous:" && field[1] == "0" && end > 0:
			f(uintptr(begin), uintptr(end-begin))
		}
	}
}
