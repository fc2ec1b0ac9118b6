package harness

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"apus/sim/cluster"
	"apus/sim/engine"
)

// RunCluster starts a cluster, calls play and shuts the cluster down. It returns the report, to
// which it has added the violations of [Shutdown].
func RunCluster(ctx context.Context, w *engine.World, cfg cluster.Config, r *engine.Report, play func(*cluster.Cluster) error) (*engine.Report, error) {
	c, err := cluster.New(w, cfg)
	if err != nil {
		return nil, err
	}
	if err = c.Start(ctx); err == nil {
		err = play(c)
	}
	if err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	r.Violations = append(r.Violations, Shutdown(c)...)
	r.VirtualTime = w.Elapsed()
	return r, nil
}

// Shutdown stops a cluster. It returns violations for daemons that do not stop, and for panics and
// secrets logged during the run.
func Shutdown(c *cluster.Cluster) (found []engine.Violation) {
	if err := c.Stop(); err != nil {
		found = append(found, engine.Violation{Check: "drain", Message: "the daemons did not shut down cleanly", Detail: err.Error()})
	}
	if line := c.LoggedSecret(); line != "" {
		found = append(found, engine.Violation{Check: "log/secret", Message: "a root secret or the key server's password was logged", Detail: line})
	}
	return append(found, loggedPanics(c.Complaints())...)
}

// loggedPanics returns violations for logged panics, which no injected fault justifies, even
// if they were recovered. Each message is reported once, with the details of its first
// occurrence.
func loggedPanics(errors []cluster.Complaint) (found []engine.Violation) {
	times := map[string]int{}
	for _, e := range errors {
		if !strings.HasPrefix(e.Message, "panic") {
			continue
		}
		if times[e.Message]++; times[e.Message] == 1 {
			found = append(found, engine.Violation{
				Check: "log/panic", Message: fmt.Sprintf("%s logged at %v: %s", e.Machine, e.At, e.Message), Detail: e.Detail,
			})
		}
	}
	return found
}
