// Package argument defines the command-line arguments that select a process's mutant. It is
// separate from package toggle, which acts on them as soon as it is linked.
package argument

import (
	"encoding/hex"
	"fmt"
)

// Prefixes of the arguments, which may appear anywhere that the process ignores them. Reached names the file, with one
// byte per mutant, in which the process records the mutants that it reaches. The values have a fixed width,
// and file names should too, so that simulator runs differ only in their mutants.
const (
	Active  = "mutant="
	Reached = "reached="
	Set     = "mutants="
)

// On returns the argument that enables a mutant, or with 0 none.
func On(number uint32) string { return fmt.Sprintf("%s%05d", Active, number) }

// All returns the argument that enables several mutants, none of which exceeds highest. It holds
// one bit for each number.
func All(numbers []uint32, highest uint32) string {
	bits := make([]byte, highest/8+1)
	for _, n := range numbers {
		bits[n/8] |= 1 << (n % 8)
	}
	return Set + hex.EncodeToString(bits)
}
