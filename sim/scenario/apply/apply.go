// Package apply is the general simulation's workload for "apus apply --prune". An administrator applies drawn files to an
// account of its own, while the cluster has faults. The command's requests fail before or after they have taken effect, and
// the command is killed. The artifact apply.txt has the files, the plans and the results.
//
// A file is a set of facts, such as "this user is in that group". A run that fails leaves a mixture of the files since the
// store last matched one. So a fact of all those files must hold, and a fact of none of them must not. The command enables
// a key only after it has changed the rights of its user.
//
// # Violations
//
//   - apply/granted: A key works, or a client can list a bucket, although no mixture of the files allows that.
//   - apply/revoked: A client cannot list a bucket, although every mixture allows that.
//   - apply/refused: The command fails in a healthy cluster.
//   - apply/differs: After the command has succeeded in a healthy cluster, a bucket lacks a setting of the file or its object,
//     or a second plan has changes.
//
// The files have no targets, providers, CORS rules, Object Lock and Deny. Only the second plan checks their roles and quotas.
package apply

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"apus/impl/client/iamclient"
	"apus/impl/host"
	"apus/impl/s3/iamapi"
	tool "apus/impl/tools/apply"
	"apus/sim/engine"
)

// The administrator is the owner of an account whose buckets and users no other workload changes.
const account, ownerName, ownerKey = "test2", "test2:tester2", "testing2"

const (
	// revocationTime is how long a change of a user may take to reach every proxy.
	revocationTime = 10 * time.Second
	// maxRunTime is the timeout of one run of the command.
	maxRunTime = 10 * time.Minute
	// OutageGrace is how long a proxy that cannot read a user may use what it has read earlier. This time must pass between
	// the Settle that ends a series of attempts and the next fault.
	OutageGrace = 5 * time.Minute
)

// Site is the cluster on which the workload runs.
type Site struct {
	Proxies []string // their addresses
	HTTP    *http.Client
	Clock   host.Clock
	// Count is called with the kind of each fault of the command.
	Count   func(fault string)
	Violate func(engine.Violation)
}

// Workload is the administrator and the users. Its methods must not be called concurrently.
type Workload struct {
	world *engine.World
	site  Site
	// files holds the file that the store last matched, and those that the administrator has tried to apply since.
	files    []file
	hasData  bool // each bucket has an object
	lines    []string
	attempts int

	// Requests and Checks count those of the users and of the command.
	Requests, Checks int64
}

// Start returns a workload whose first file has been applied. The cluster must be healthy.
func Start(ctx context.Context, world *engine.World, site Site) *Workload {
	w := &Workload{world: world, site: site}
	w.addFile(world.Stream("apply, first file"))
	w.Settle(ctx)
	return w
}

// History returns the text of the artifact.
func (w *Workload) History() []byte { return []byte(strings.Join(w.lines, "\n") + "\n") }

// Attempt runs the command with faults, and checks what the users can do afterwards. It draws a new file, unless the
// administrator repeats the last.
func (w *Workload) Attempt(ctx context.Context) {
	w.attempts++
	name := fmt.Sprint("apply, attempt ", w.attempts)
	if !w.world.Part(name) {
		return
	}
	rng := w.world.Stream(name)
	if len(w.files) == 1 || rng.IntN(4) == 0 {
		w.addFile(rng)
	}
	if _, err := w.run(ctx, drawFaults(rng)); err != nil {
		w.world.Mark("apply: a run fails")
	}
	time.Sleep(revocationTime)
	w.probe(ctx, rng, false)
}

// Crawl applies a new file to a healthy cluster, in runs that are each killed after a few changes. The users thus see most of
// the states in between. It must follow Start or Settle.
func (w *Workload) Crawl(ctx context.Context) {
	const maxRuns = 20
	w.attempts++
	name := fmt.Sprint("apply, attempt ", w.attempts, ", in small steps")
	if !w.world.Part(name) {
		return
	}
	rng := w.world.Stream(name)
	w.addFile(rng)
	for range maxRuns {
		if _, err := w.run(ctx, faults{rng: rng, kills: true, killsEarly: true}); err == nil {
			break
		}
		time.Sleep(revocationTime)
		w.probe(ctx, rng, true)
	}
	w.Settle(ctx)
}

// Settle applies the last file to a healthy cluster whose replicas agree, and checks that the store matches it.
func (w *Workload) Settle(ctx context.Context) {
	rng := w.world.Stream(fmt.Sprint("apply, after attempt ", w.attempts))
	if _, err := w.run(ctx, faults{rng: rng}); err != nil {
		w.violate("refused", "the command fails in a healthy cluster: %v", err)
		return
	}
	w.files = w.files[len(w.files)-1:]
	time.Sleep(revocationTime)
	w.Checks++
	if changes, err := w.run(ctx, faults{rng: rng}); err != nil || len(changes) > 0 {
		w.violate("differs", "the command has succeeded; the next has the plan %q and the error %v", changes, err)
		return
	}
	w.checkBuckets(ctx, rng)
	w.probe(ctx, rng, true)
}

func (w *Workload) addFile(rng *rand.Rand) {
	var last file
	if len(w.files) > 0 {
		last = w.files[len(w.files)-1]
	}
	f := drawFile(rng, last)
	w.files = append(w.files, f)
	w.note("the file is now %s", f.text())
}

// run is "apus apply --prune" with the last file. It returns the plan.
func (w *Workload) run(ctx context.Context, f faults) (changes []tool.Change, err error) {
	defer func() { w.note("apus apply --prune (%v) has the plan %q, and the error %v", f, changes, err) }()
	text := w.files[len(w.files)-1].text()
	loaded, err := tool.Load("store.yaml", tool.Environment{
		Getenv: secretOf, Open: func(string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(text)), nil },
	})
	if err != nil {
		return nil, err
	}
	p := &process{faults: f, workload: w}
	ctx, p.kill = context.WithTimeout(ctx, maxRunTime)
	defer p.kill()
	store, err := tool.Connect(ctx, &iamclient.Client{
		Endpoint: "http://" + w.site.Proxies[0], HTTP: &http.Client{Transport: p}, Clock: w.site.Clock,
		Credentials: iamapi.Credentials{AccessKeyID: ownerName, SecretAccessKey: ownerKey},
	})
	if err != nil {
		return nil, err
	}
	plan, err := store.Plan(ctx, loaded, true)
	if err != nil {
		return nil, err
	}
	p.beginChanges(len(plan.Changes()))
	return plan.Changes(), plan.Run(ctx)
}

func (w *Workload) note(format string, args ...any) {
	w.lines = append(w.lines, fmt.Sprintf("%10.3fs  ", w.world.Now().Seconds())+fmt.Sprintf(format, args...))
}

func (w *Workload) violate(kind, format string, args ...any) {
	w.site.Violate(engine.Violation{
		Check: "apply/" + kind, Message: fmt.Sprintf(format, args...), Detail: string(w.History()), At: w.world.Now(),
	})
}

func pick[T any](rng *rand.Rand, all ...T) T { return all[rng.IntN(len(all))] }
