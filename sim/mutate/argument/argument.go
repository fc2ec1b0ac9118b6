// Package argument is how a process is told which bug to have. It is apart from
// package toggle, which obeys as soon as it is linked.
package argument

import "fmt"

// Beginnings of the arguments, which may stand wherever a process ignores them.
const (
	Active  = "mutant="
	Reached = "reached="
)

// Of are the arguments for a bug, 0 for none, and for a file that has a byte for
// each bug, in which the process notes what it reaches. Numbers have their width
// and names of files should have one, so that runs of the simulator differ in the
// bug alone.
func Of(number uint32, file string) []string {
	return []string{On(number), Reached + file}
}

// On is the argument that switches a bug on.
func On(number uint32) string { return fmt.Sprintf("%s%05d", Active, number) }
