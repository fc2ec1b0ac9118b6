// Package toggle is called by rewritten sources. It enables some of the mutants that are
// compiled into a binary, and records which mutants were reached. Command-line arguments
// select the mutants and the file for the record, because nothing else may differ between
// simulator workers. Only builds with an overlay from sim/mutate link it.
package toggle

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"

	"apus/sim/mutate/argument"
)

// active is the number of the enabled mutant, or 0 for none.
var active uint32

// set has a bit for each further mutant that is enabled.
var set []byte

// reached has a byte for each mutant, which is set to 1 when execution reaches a point where
// the mutant makes a difference.
var reached = make([]byte, 1<<18)

// memoryLimit caps the memory of a process, because a mutant may allocate without bound on a
// shared machine.
const memoryLimit = 4 << 30

func init() {
	for _, given := range os.Args {
		if text, ok := strings.CutPrefix(given, argument.Active); ok {
			number, err := strconv.ParseUint(text, 10, 32)
			must(given, err)
			active = uint32(number)
			limitMemory()
		}
		if text, ok := strings.CutPrefix(given, argument.Set); ok {
			var err error
			set, err = hex.DecodeString(text)
			must(given, err)
			limitMemory()
		}
		if name, ok := strings.CutPrefix(given, argument.Reached); ok {
			must(given, mapReached(name))
		}
	}
}

func limitMemory() {
	must("memory limit", syscall.Setrlimit(syscall.RLIMIT_DATA, &syscall.Rlimit{Cur: memoryLimit, Max: memoryLimit}))
}

func must(what string, err error) {
	if err != nil {
		panic(fmt.Sprintf("%s: %v", what, err))
	}
}

// mapReached backs reached with a shared mapping of a file, so that it survives a crash of the
// process.
func mapReached(name string) error {
	file, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	reached, err = syscall.Mmap(int(file.Fd()), 0, int(info.Size()), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	return err
}

// Use enables a mutant in this process, and disables the previous one.
func Use(number uint32) { active = number }

// On reports whether a mutant is enabled. It is called where the mutant makes a difference.
func On(number uint32) bool {
	if reached[number] == 0 {
		reached[number] = 1
	}
	return number == active || int(number/8) < len(set) && set[number/8]&(1<<(number%8)) != 0
}

// Less returns a < b, or a <= b if the mutant is enabled.
func Less[T cmp.Ordered](number uint32, a, b T) bool {
	if a == b {
		return On(number)
	}
	return a < b
}

// LessEqual returns a <= b, or a < b if the mutant is enabled.
func LessEqual[T cmp.Ordered](number uint32, a, b T) bool {
	if a == b {
		return !On(number)
	}
	return a < b
}

// Greater returns a > b, or a >= b if the mutant is enabled.
func Greater[T cmp.Ordered](number uint32, a, b T) bool {
	if a == b {
		return On(number)
	}
	return a > b
}

// GreaterEqual returns a >= b, or a > b if the mutant is enabled.
func GreaterEqual[T cmp.Ordered](number uint32, a, b T) bool {
	if a == b {
		return !On(number)
	}
	return a > b
}

// Integer is any integer type.
type Integer interface {
	~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64 | ~uintptr
}

// Next returns n, or n+1 if the mutant is enabled.
func Next[T Integer](number uint32, n T) T {
	if On(number) {
		return n + 1
	}
	return n
}

// Choose returns first, or second if the mutant is enabled.
func Choose[T any](number uint32, first, second T) T {
	if On(number) {
		return second
	}
	return first
}
