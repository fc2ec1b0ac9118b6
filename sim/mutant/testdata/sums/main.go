// Command sums has a function of each form, for mutants to change.
package main

import "fmt"

const start = 100

type counter struct{ n int }

func (c *counter) add(_ string, more ...int) {
	for _, n := range more {
		c.n += n
	}
}

func first[T any](list []T) (one T, ok bool) {
	one, ok = list[0], true
	return
}

func word(bool) string { return "right" }

func calm() { _ = recover() }

func main() {
	defer calm()
	c := counter{start}
	c.add("", 1, 2)
	one, _ := first([]string{"a", "b"})
	fmt.Print(c.n, " ", one, " ", word(true))
	panic("nobody minds")
}
