package scan

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"apus/impl/lib/atrest"
	"apus/impl/storage/secretusage"
	"apus/impl/swift"
)

// Fingerprint returns a text that is equal on two machines only if they have the same secret under
// the same ID. It reveals no more about the secret than any encrypted object does.
func Fingerprint(secrets *atrest.Secrets, id string) (string, error) {
	at := swift.Path{Account: ".root-secret", Container: "fingerprint", Object: "1"}
	keys, err := secrets.Keys(atrest.NewKeyID(atrest.Version3, at, id), at)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256([]byte(keys.Object.EtagMAC(id)))
	return hex.EncodeToString(sum[:16]), nil
}

// guard keeps a rewrap from using a secret that differs from the proxies'. Nothing could decrypt
// the result.
type guard struct {
	*Rewrap
	options Options
	devices []device
	old     string // fingerprint of the old secret

	lock       chan struct{} // guards the fields below, and is held during a search
	unverified []string      // IDs
	err        error
}

func newGuard(o Options, devices []device) (*guard, error) {
	g := &guard{Rewrap: o.Rewrap, options: o, devices: devices, lock: make(chan struct{}, 1)}
	g.options.Left = nil
	to := g.Secrets.Active()
	if g.From == to {
		return nil, fmt.Errorf("%s is the active one; set active_root_secret_id to its successor on all proxies first", secretusage.Name(to))
	}
	known := map[string]bool{}
	for _, id := range g.Secrets.IDs() {
		fingerprint, _ := Fingerprint(g.Secrets, id) // the ID exists
		if known[fingerprint] = true; (id == g.From || id == to) && !slices.Contains(g.Fingerprints, fingerprint) {
			g.unverified = append(g.unverified, id)
		}
	}
	for _, fingerprint := range g.Fingerprints {
		if !known[fingerprint] {
			return nil, fmt.Errorf("no configured root secret has the fingerprint %q; copy the secrets from a proxy again", fingerprint)
		}
	}
	var err error
	if g.old, err = Fingerprint(g.Secrets, g.From); err != nil {
		return nil, err
	}
	for _, d := range devices {
		if err := d.checkPartPower(); err != nil {
			return nil, err
		}
		if r, _ := secretusage.Read(d.host.FS, d.path(), d.kind); slices.Contains(r.Verified, g.old) { // the pass reports an error
			g.unverified = slices.DeleteFunc(g.unverified, func(id string) bool { return id == g.From })
		}
	}
	return g, nil
}

// verify returns the fingerprint of the old secret once both secrets are known to be right. The
// first call may search the node for data that proves it, starting with first.
func (g *guard) verify(ctx context.Context, first *item) (fingerprint string, err error) {
	g.lock <- struct{}{}
	defer func() { <-g.lock }()
	if len(g.unverified) == 0 || g.err != nil {
		return g.old, g.err
	}
	searchCtx, stop := context.WithCancel(ctx)
	defer stop()
	s := &search{g, stop}
	_, _ = s.visit(searchCtx, first) // the outcome is in g
	for _, d := range g.devices {
		if searchCtx.Err() == nil {
			walk(searchCtx, d, g.options, s, position{""})
		}
	}
	if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	if len(g.unverified) > 0 && g.err == nil {
		g.err = fmt.Errorf("no object or row on this node can verify %s; run \"apus root-secret fingerprint\" on a proxy, and pass the result with --fingerprint",
			secretusage.Name(g.unverified[0]))
	}
	return g.old, g.err
}

// search is the visitor that looks for proof of the guard's secrets.
type search struct {
	*guard
	stop func()
}

func (s *search) visit(_ context.Context, it *item) (values, error) {
	s.unverified = slices.DeleteFunc(s.unverified, func(id string) bool {
		if it.name.Account == "" { // an unmerged row does not name its container
			return false
		}
		ok, err := it.values.verifies(s.Secrets, id, it.name)
		if errors.Is(err, atrest.ErrWrongSecret) {
			s.err = fmt.Errorf("%s does not decrypt %q in %s; copy the secrets from a proxy again or, if that item is damaged, use --fingerprint",
				secretusage.Name(id), it.name.String(), it.file)
		}
		return ok
	})
	if len(s.unverified) == 0 || s.err != nil {
		s.stop()
	}
	return nil, nil
}

func (*search) advance(position, secretusage.Tally) {}
func (*search) vanished()                           {}
