package experiment_test

import (
	"fmt"
	"testing"

	"apus/sim/experiment"
)

// acquire is the operation: it creates a lock file unless there is one.
func acquire(c *experiment.Client, path, owner string) bool {
	return c.Do("PUT", path, owner, experiment.Header{"If-None-Match": "*"}).Status == 201
}

func TestLockHasOneOwner(t *testing.T) {
	experiment.Run(t, experiment.Config{Strong: true}, func(lab *experiment.Lab) {
		lab.Check(lab.Do("PUT", "/locks", "", nil).Status == 201, "the container is not created")
		for n := range 10 {
			// The fault: one object server fails half of its requests after they have taken effect.
			victim := fmt.Sprint("node", 1+lab.IntN(4))
			end := lab.Intercept(func(r experiment.Request) experiment.Effect {
				if r.Node == victim && r.Server == "object-server" && lab.IntN(2) == 0 {
					return experiment.FailAfter
				}
				return experiment.Deliver
			})
			path, owners := fmt.Sprint("/locks/", n), make([]bool, 3)
			lab.Race(len(owners), func(i int, c *experiment.Client) {
				owners[i] = acquire(c, path, fmt.Sprint("client ", i))
			})
			end()

			// The check: the file names whoever believes that it has the lock.
			file := lab.Do("GET", path, "", nil)
			for i, owns := range owners {
				lab.Check(!owns || file.Body == fmt.Sprint("client ", i), "client %d has acquired %s, which names %q", i, path, file.Body)
			}
		}
	})
}
