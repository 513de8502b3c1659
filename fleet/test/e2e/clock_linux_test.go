package e2e

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
)

// A process reads the time through a pointer to a kernel function that is mapped into its own
// memory. setClock redirects that pointer to a function that calls the kernel's and adds an
// offset to the wall clock. The machine's clock and the process's monotonic clock are not
// affected.

// clockCode is that function, in the machine language of amd64. It begins with two
// numbers: where the kernel's function is, and the nanoseconds to add.
var clockCode = []byte{
	0, 0, 0, 0, 0, 0, 0, 0,
	0, 0, 0, 0, 0, 0, 0, 0,
	0x57,                   // push rdi: which clock
	0x56,                   // push rsi: where the response goes
	0x48, 0x83, 0xec, 0x08, // sub rsp, 8: calls need 16-byte alignment
	0xff, 0x15, 0xe4, 0xff, 0xff, 0xff, // call the kernel's function
	0x48, 0x83, 0xc4, 0x08, // add rsp, 8
	0x5e,       // pop rsi
	0x5f,       // pop rdi
	0x85, 0xff, // test edi, edi: 0 is the wall clock
	0x75, 0x27, // jne the end
	0x48, 0x8b, 0x46, 0x08, // mov rax, [rsi+8]: nanoseconds
	0x48, 0x03, 0x05, 0xd7, 0xff, 0xff, 0xff, // add rax, the offset
	0x48, 0x99, // cqo
	0xb9, 0x00, 0xca, 0x9a, 0x3b, // mov ecx, 1000000000
	0x48, 0xf7, 0xf9, // idiv rcx: seconds in rax, the remainder in rdx
	0x48, 0x85, 0xd2, // test rdx, rdx
	0x79, 0x06, // jns: the remainder is not negative
	0x48, 0x01, 0xca, // add rdx, rcx
	0x48, 0xff, 0xc8, // dec rax
	0x48, 0x01, 0x06, // add [rsi], rax
	0x48, 0x89, 0x56, 0x08, // mov [rsi+8], rdx
	0x31, 0xc0, // the end: xor eax, eax
	0xc3, // ret
}

const (
	clockEntry = 16  // where the function begins in clockCode
	clockRoom  = 128 // bytes at the end of the kernel's code that must be free
)

// needClocks skips a test where processes cannot be given another wall-clock time.
func needClocks(t *testing.T) {
	t.Helper()
	if runtime.GOARCH != "amd64" {
		t.Skip("the code that changes a process's clock is for amd64")
	}
}

// setClock puts the wall clock of a running process ahead of the machine's, or
// behind it.
func setClock(p *rig.Process, ahead time.Duration) error {
	pointer, err := clockPointer(p.Program)
	if err != nil {
		return fmt.Errorf("clock of %s: %w", p.Name, err)
	}
	mem, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", p.PID()), os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("clock of %s: %w", p.Name, err)
	}
	defer mem.Close()
	if err := changeClock(p, mem, pointer, ahead); err != nil {
		return fmt.Errorf("clock of %s: %w", p.Name, err)
	}
	return nil
}

func changeClock(p *rig.Process, mem *os.File, pointer int64, ahead time.Duration) error {
	word := func(n int64) []byte { return binary.LittleEndian.AppendUint64(nil, uint64(n)) }
	now, none := make([]byte, 8), make([]byte, 8)
	var place int64
	for deadline := time.Now().Add(rig.Timeout); ; time.Sleep(time.Millisecond) { // it may have been started just now
		var err error
		if place, err = clockPlace(p.PID()); err == nil {
			_, err = mem.ReadAt(now, pointer)
		}
		if err == nil && !bytes.Equal(now, none) {
			break
		}
		if !p.Running() || time.Now().After(deadline) {
			return errors.Join(errors.New("it does not ask the kernel for the time"), err)
		}
	}
	if bytes.Equal(now, word(place+clockEntry)) {
		_, err := mem.WriteAt(word(int64(ahead)), place+8)
		return err
	}
	there := make([]byte, clockRoom)
	if _, err := mem.ReadAt(there, place); err != nil {
		return err
	}
	if !bytes.Equal(there, make([]byte, clockRoom)) {
		return errors.New("this kernel leaves no space for another clock")
	}
	code := bytes.Clone(clockCode)
	copy(code, now)
	copy(code[8:], word(int64(ahead)))
	if _, err := mem.WriteAt(code, place); err != nil {
		return err
	}
	// Nobody may read the pointer while it is written.
	p.Signal(syscall.SIGSTOP)
	defer p.Signal(syscall.SIGCONT)
	for deadline := time.Now().Add(rig.Timeout); !isStopped(p); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			return errors.New("it does not stop")
		}
	}
	_, err := mem.WriteAt(word(place+clockEntry), pointer)
	return err
}

// isStopped reports whether a signal has stopped the process.
func isStopped(p *rig.Process) bool {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.PID()))
	_, state, found := strings.Cut(string(b), ") ") // after the name
	return err == nil && found && state[0] == 'T'
}

// clockPlace is the free end of the kernel's code in a process.
func clockPlace(pid int) (int64, error) {
	maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(maps)) {
		var from, to int64
		if strings.Contains(line, "[vdso]") {
			if _, err := fmt.Sscanf(line, "%x-%x", &from, &to); err != nil {
				return 0, err
			}
			return to - clockRoom, nil
		}
	}
	return 0, errors.New("it has no code of the kernel")
}

var clockPointers sync.Map // program → address

// clockPointer is where a program keeps the address of the kernel's function.
func clockPointer(program string) (int64, error) {
	if at, ok := clockPointers.Load(program); ok {
		return at.(int64), nil
	}
	f, err := elf.Open(program)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	symbols, err := f.Symbols()
	if err != nil {
		return 0, err
	}
	for _, s := range symbols {
		if s.Name == "runtime.vdsoClockgettimeSym" {
			clockPointers.Store(program, int64(s.Value))
			return int64(s.Value), nil
		}
	}
	return 0, errors.New("the program does not say where it keeps its clock")
}
