package accountaudit

import (
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"apus/impl/client/backend"
	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/db/misplaced"
	"apus/impl/ring"
	"apus/impl/swift"
)

// auditor compares replicas. It audits each account and container only once and caches the
// listing.
type auditor struct {
	conf   *config.Swift
	rings  *ring.Store
	client *backend.Client
	deep   bool
	tasks  errgroup.Group
	stats  stats

	accounts, containers listingCache

	mu        sync.Mutex // serializes output lines
	out       io.Writer
	errorFile io.Writer // receives inconsistent paths; may be nil
}

func newAuditor(conf *config.Swift, rings *ring.Store, client *backend.Client, concurrency int, deep bool, out io.Writer) *auditor {
	a := &auditor{conf: conf, rings: rings, client: client, deep: deep, out: out}
	a.tasks.SetLimit(concurrency)
	return a
}

// listing is the merged listing of all replicas of an account or a container.
type listing struct {
	rows   map[string]row
	policy int // of a container
}

// listingCache caches listings by path. Each is fetched once, while concurrent callers wait.
type listingCache struct {
	mu  sync.Mutex
	all map[string]func() listing
}

func (l *listingCache) get(name string, make func() listing) listing {
	l.mu.Lock()
	if l.all == nil {
		l.all = map[string]func() listing{}
	}
	if l.all[name] == nil {
		l.all[name] = sync.OnceValue(make)
	}
	get := l.all[name]
	l.mu.Unlock()
	return get()
}

// start audits p and its contents in a new goroutine, blocking while the concurrency limit is
// reached.
func (a *auditor) start(ctx context.Context, p swift.Path) {
	a.tasks.Go(func() error { return a.audit(ctx, p) })
}

func (a *auditor) wait() error { return a.tasks.Wait() }

// audit audits p and its contents. At the concurrency limit it audits children in the calling
// goroutine.
func (a *auditor) audit(ctx context.Context, p swift.Path) error {
	var children listing
	switch {
	case p.IsObject():
		return a.object(ctx, p)
	case p.IsContainer():
		children = a.container(ctx, p)
	default:
		children = a.account(ctx, p)
	}
	for _, name := range slices.Sorted(maps.Keys(children.rows)) {
		inner := swift.Path{Account: p.Account, Container: p.Container, Object: name}
		if p.IsAccount() {
			inner = swift.Path{Account: p.Account, Container: name}
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if do := func() error { return a.audit(ctx, inner) }; !a.tasks.TryGo(do) {
			if err := do(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a *auditor) printLine(format string, args ...any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	fmt.Fprintf(a.out, format+"\n", args...)
}

// finding records whether one account, container or object is inconsistent. Its output lines
// are indented by two spaces.
type finding struct {
	a            *auditor
	inconsistent bool
}

func (f *finding) report(format string, args ...any) {
	f.inconsistent = true
	f.a.printLine("  "+format, args...)
}

// finish appends p to the error file if it is inconsistent.
func (f *finding) finish(p swift.Path) {
	if !f.inconsistent || f.a.errorFile == nil {
		return
	}
	f.a.mu.Lock()
	defer f.a.mu.Unlock()
	if _, err := fmt.Fprintln(f.a.errorFile, p); err != nil {
		fmt.Fprintf(f.a.out, "  cannot write %s to the error file: %v\n", p, err)
	}
}

func (a *auditor) account(ctx context.Context, p swift.Path) listing {
	return a.accounts.get(p.String(), func() listing {
		a.printLine(`Auditing account "%s"`, p.Account)
		f, n := finding{a: a}, &a.stats.account
		all := listing{rows: map[string]row{}}
		var containers, objects []int
		for _, r := range a.listReplicas(ctx, "account", p) {
			switch {
			case r.status/100 != 2 && r.err == nil:
				n.missing.Add(1)
				f.report("Bad status GETting account '%s'  from %s:%s", p.Account, r.node.IP, r.node.Device)
			case r.err != nil:
				n.failed.Add(1)
				f.report("Exception GETting account '%s' on %s:%s", p.Account, r.node.IP, r.node.Device)
			}
			if r.header != nil {
				containers = append(containers, intHeader(r.header, "X-Account-Container-Count"))
				objects = append(objects, intHeader(r.header, "X-Account-Object-Count"))
			}
			for _, row := range r.rows {
				all.rows[row.Name] = row
			}
		}
		if f.reportMismatch(containers, "Account databases for '%s' don't agree on number of containers.", p.Account) {
			n.mismatch.Add(1)
		}
		if f.reportMismatch(objects, "Account databases for '%s' don't agree on number of objects.", p.Account) {
			n.objectMismatch.Add(1)
		}
		n.checked.Add(1)
		f.finish(p)
		return all
	})
}

// reportMismatch reports an inconsistency and returns true if counts is empty or its values
// differ.
func (f *finding) reportMismatch(counts []int, format string, args ...any) bool {
	if len(counts) > 0 && slices.Min(counts) == slices.Max(counts) {
		return false
	}
	f.report(format, args...)
	if len(counts) > 0 {
		f.report("Max: %d, Min: %d", slices.Max(counts), slices.Min(counts))
	}
	return true
}

func (a *auditor) container(ctx context.Context, p swift.Path) listing {
	return a.containers.get(p.String(), func() listing {
		a.printLine(`Auditing container "%s"`, p.Container)
		f, n := finding{a: a}, &a.stats.container
		if _, listed := a.account(ctx, p.Parent()).rows[p.Container]; !listed {
			f.report("Container %s not in account listing!", p)
		}
		all, shards := f.database(ctx, p)
		for seen := map[swift.Path]bool{p: true}; len(shards) > 0; shards = shards[1:] {
			if seen[shards[0]] {
				continue
			}
			seen[shards[0]] = true
			shard, more := f.database(ctx, shards[0])
			shards = append(shards, more...)
			for name, r := range shard.rows { // during cleaving, a shard and its parent differ
				if r.Modified >= all.rows[name].Modified {
					all.rows[name] = r
				}
			}
		}
		n.checked.Add(1)
		f.finish(p)
		return all
	})
}

// database compares the replicas of a container or of one of its shards. It returns their merged
// rows and their shards.
func (f *finding) database(ctx context.Context, p swift.Path) (all listing, shards []swift.Path) {
	n := &f.a.stats.container
	all.rows = map[string]row{}
	var counts []int
	var headers []http.Header
	replicas := f.a.listReplicas(ctx, "container", p)
	for _, r := range replicas {
		switch {
		case r.status/100 != 2 && r.err == nil:
			n.missing.Add(1)
			f.report(`Bad status GETting container "%s" on %s/%s`, p.String(), r.node.IP, r.node.Device)
		case r.err != nil:
			n.failed.Add(1)
			f.report(`Exception GETting container "%s" on %s/%s`, p.String(), r.node.IP, r.node.Device)
		}
		if r.header != nil {
			headers = append(headers, r.header)
			counts = append(counts, intHeader(r.header, "X-Container-Object-Count"))
		}
		for _, row := range r.rows {
			f.merge(all, p, row, n)
		}
		shards = append(shards, r.shards...)
	}
	if slices.ContainsFunc(headers, func(h http.Header) bool { return shardingState(h) == broker.DBSharding }) {
		f.a.printLine("  Container %s is being sharded; objects deleted since then may be reported as missing.", p)
	}
	if len(counts) == 0 {
		f.report("Failed to fetch container %s at all!", p)
	} else if f.reportMismatch(counts, "Container databases don't agree on number of objects.") {
		n.mismatch.Add(1)
	}
	all.policy, _ = misplaced.Policy(headers, len(replicas))
	return all, shards
}

// merge adds one replica's row to the merged listing. The newest version wins.
func (f *finding) merge(all listing, p swift.Path, r row, n *counts) {
	other, known := all.rows[r.Name]
	if known && other.Modified != r.Modified {
		n.objectMismatch.Add(1)
		f.report("Different versions of %s/%s in container dbs.", p.Container, r.Name)
	}
	if !known || r.Modified > other.Modified {
		all.rows[r.Name] = r
	}
}

func (a *auditor) object(ctx context.Context, p swift.Path) error {
	container := a.container(ctx, p.Parent())
	f, n := finding{a: a}, &a.stats.object
	known, listed := container.rows[p.Object]
	if !listed {
		f.report("Object %s missing in container listing!", p)
	}
	policy := a.conf.Policies.ByIndex(container.policy)
	if policy == nil {
		return fmt.Errorf("%s is in storage policy %d, which is not defined in swift.conf", p.Parent(), container.policy)
	}
	objects, err := a.rings.Ring(policy.RingName())
	if err != nil {
		return err
	}
	part := objects.Partition(a.conf.Hasher.Hash(p))
	var mismatched []*ring.Device
	fetched := false
	for _, node := range objects.Primaries(part) {
		etag, ok := a.auditObjectReplica(ctx, &f, node, part, policy.Index, p)
		fetched = fetched || ok
		if ok && listed && strings.Trim(etag, `"`) != known.Hash {
			mismatched = append(mismatched, node)
		}
	}
	if !fetched {
		f.report("Failed fo fetch object %s at all!", p) // the typo is Swift's
	}
	for _, node := range mismatched {
		n.mismatch.Add(1)
		f.report(`ETag mismatch for "%s" on %s/%s`, p.String(), node.IP, node.Device)
	}
	n.checked.Add(1)
	f.finish(p)
	return nil
}

// auditObjectReplica checks an object on one node and returns the ETag that the container
// listing should have.
func (a *auditor) auditObjectReplica(ctx context.Context, f *finding, node *ring.Device, part uint32, policy int, p swift.Path) (etag string, ok bool) {
	n, method, verb := &a.stats.object, http.MethodHead, "HEADing"
	if a.deep {
		method, verb = http.MethodGet, "GETting"
	}
	fail := func(error) (string, bool) {
		n.failed.Add(1)
		f.report(`Exception fetching object "%s" on %s/%s`, p.String(), node.IP, node.Device)
		return "", false
	}
	resp, err := a.client.Do(ctx, request(method, node, part, p, "", http.Header{
		swift.BackendStoragePolicyIndex: {strconv.Itoa(policy)},
	}))
	if err != nil {
		return fail(err)
	}
	defer resp.Discard()
	if !resp.OK() {
		n.missing.Add(1)
		f.report(`Bad status %d %s object "%s" on %s/%s`, resp.Status, verb, p.String(), node.IP, node.Device)
		return "", false
	}
	if etag = resp.Header.Get("Etag"); etag == "" {
		return fail(errors.New("no ETag"))
	}
	if a.deep {
		sum := md5.New()
		if _, err := io.Copy(sum, resp.Body); err != nil {
			return fail(err)
		}
		if fmt.Sprintf("%x", sum.Sum(nil)) != strings.Trim(etag, `"`) {
			n.mismatch.Add(1)
			f.report(`MD5 does not match etag for "%s" on %s/%s`, p.String(), node.IP, node.Device)
		}
	}
	if override := resp.Header.Get("X-Object-Sysmeta-Container-Update-Override-Etag"); override != "" {
		etag = override
	}
	return etag, true
}
