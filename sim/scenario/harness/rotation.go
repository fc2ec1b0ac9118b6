package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/storage/diskfile"
	"apus/impl/tools/rootsecret"
	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/engine"
)

const (
	// rotationSettle is the option --settle of "apus root-secret status".
	rotationSettle = 20 * time.Second
	// rotationTimeout limits a restart of all proxies, and the retirement once the faults have ended.
	rotationTimeout = 10 * time.Minute
	commandMachine  = "proxy1"
)

// Rotation replaces the first root secret as docs/operate/root-secrets.md tells an operator to.
type Rotation struct {
	world        *engine.World
	cluster      *cluster.Cluster
	rng          *rand.Rand
	fingerprints []string // as options
	retired      bool
	status       string // the output of the last command that failed
}

// NewRotation returns a rotation for a cluster that encrypts.
func NewRotation(w *engine.World, c *cluster.Cluster, rng *rand.Rand) *Rotation {
	return &Rotation{world: w, cluster: c, rng: rng}
}

// Activate distributes the new secret and then makes it the active one. It restarts the proxies.
func (r *Rotation) Activate(ctx context.Context) error {
	first := r.cluster.Encryption().First
	return errors.Join(r.setSecrets(ctx, first, first, nextSecret), r.setSecrets(ctx, nextSecret, first, nextSecret))
}

// Rewrap runs "apus root-secret rewrap" once on all nodes. Some of the commands are killed.
func (r *Rotation) Rewrap(ctx context.Context) { r.rewrap(ctx, true) }

// Retire rewraps until the first secret is reported as removable, and removes it.
func (r *Rotation) Retire(ctx context.Context, report *engine.Report) error {
	if report.Checks++; r.retired {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, rotationTimeout)
	defer cancel()
	if !r.awaitRemovable(limited) {
		report.Violations = append(report.Violations, engine.Violation{
			Check: "rotation/stuck", Message: fmt.Sprintf("the old root secret is still needed after %v without faults", rotationTimeout), Detail: r.status,
		})
		return nil
	}
	return r.remove(ctx)
}

func (r *Rotation) setSecrets(ctx context.Context, active string, ids ...string) error {
	ctx, cancel := context.WithTimeout(ctx, rotationTimeout)
	defer cancel()
	r.world.Milestone("root secrets", strings.Join(ids, ","), active)
	err := r.cluster.SetRootSecrets(ctx, active, ids...)
	time.Sleep(2 * time.Second) // the clients find the proxies again
	return err
}

func (r *Rotation) remove(ctx context.Context) error {
	r.retired = true
	r.world.Mark("root secret removed")
	return r.setSecrets(ctx, nextSecret, nextSecret)
}

// awaitRemovable rewraps all nodes again and again, until the report says that the first secret
// can be removed or ctx ends.
func (r *Rotation) awaitRemovable(ctx context.Context) bool {
	status := []string{"status", r.secretFlag(), "--settle=" + rotationSettle.String()}
	for _, addr := range r.cluster.ProxyAddrs() {
		status = append(status, "--proxy=http://"+addr)
	}
	for pause := time.Second; ctx.Err() == nil; pause = min(2*pause, 2*rotationSettle) {
		r.rewrap(ctx, false)
		code, output := r.cluster.RunTool(ctx, commandMachine, rootsecret.Command(nil), status...)
		if code == 0 {
			return true
		}
		if ctx.Err() == nil {
			r.status = output
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
	return false
}

// secretFlag returns the flag that names the first secret.
func (r *Rotation) secretFlag() string {
	if id := r.cluster.Encryption().First; id != "" {
		return "--secret=" + id
	}
	return "--default-secret"
}

// rewrap runs the command once on all nodes, slowly enough to meet requests and faults.
func (r *Rotation) rewrap(ctx context.Context, kills bool) {
	if r.fingerprints == nil {
		code, output := r.cluster.RunTool(ctx, commandMachine, rootsecret.Command(nil), "fingerprint")
		if code != 0 {
			return
		}
		for line := range strings.Lines(output) {
			r.fingerprints = append(r.fingerprints, "--fingerprint="+strings.Fields(line)[0])
		}
	}
	args := append([]string{"rewrap", r.secretFlag(), "--keymaster=/etc/swift/keymaster.conf", "--files-per-second=20"}, r.fingerprints...)
	var nodes sync.WaitGroup
	for _, n := range r.cluster.Nodes() {
		limit := rotationTimeout
		if kills && r.rng.IntN(4) == 0 {
			limit = time.Duration(r.rng.Int64N(int64(2 * time.Second)))
		}
		nodes.Go(func() {
			ctx, kill := context.WithTimeout(ctx, limit)
			defer kill()
			if r.cluster.RunTool(ctx, n.Name, rootsecret.Command(nil), args...); ctx.Err() != nil {
				r.world.Mark("rewrap killed")
			}
		})
	}
	nodes.Wait()
}

// CheckRetired reports what still needs a root secret that has been removed: any object file,
// current or not, queued container update or row. r may be nil.
func (r *Rotation) CheckRetired(seen *check.Seen, report *engine.Report) error {
	if r == nil || !r.retired {
		return nil
	}
	var needy []string
	for _, row := range seen.Rows {
		if check.NeedsOtherSecret(row.StoredETag, nextSecret) {
			needy = append(needy, fmt.Sprintf("the row %q of %q on %s", row.Name, row.Container, row.Device))
		}
	}
	err := forEachDevice(r.cluster, func(fs host.FS, node int, dir string) error {
		return WalkFiles(fs, dir, func(name string) error {
			text, err := storedHeaders(fs, dir, name)
			if check.NeedsOtherSecret(text, nextSecret) {
				needy = append(needy, fmt.Sprintf("%s on node%d", name, node+1))
			}
			return err
		})
	})
	if len(needy) > 0 {
		report.Violations = append(report.Violations, engine.Violation{
			Check: "rotation/needed", Message: "the root secret was reported as removable, but it is needed by " + needy[0], Detail: strings.Join(needy, "\n"),
		})
	}
	return err
}

// storedHeaders returns the metadata of an object file or the content of a queued update. For
// other files of a device it returns "".
func storedHeaders(fs host.FS, device, name string) (string, error) {
	queued := strings.HasPrefix(name, device+"/async_pending")
	if ext := path.Ext(name); !queued && (!strings.HasPrefix(name, device+"/objects") || ext != ".data" && ext != ".meta") {
		return "", nil
	}
	f, err := fs.OpenFile(name, host.ReadOnly, 0)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	if queued {
		raw, err := io.ReadAll(f)
		return string(raw), err
	}
	metadata, _ := diskfile.ReadMetadata(f) // other checks report damaged files
	return strings.Join(slices.Sorted(maps.Values(metadata)), "\n"), nil
}
