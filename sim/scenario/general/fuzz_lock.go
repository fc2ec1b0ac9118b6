package general

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/faults/plan"
	"apus/sim/cluster"
	"apus/sim/driver"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// The versions that the owner's arbitrary requests try to destroy, one in each bucket.
const (
	lockedPrefix  = "locked"
	lockedBuckets = 4
	lockedKey     = "secret"
	ownerRequests = 12 // for each bucket
)

// attacksLock reports whether the requests are the owner's.
func (f *fuzzer) attacksLock() bool { return strings.HasPrefix(f.target, lockedPrefix) }

// attackLocks points the owner's arbitrary requests at locked versions, which must survive them and the expirer. The
// first write of a key archives its version, and so hides it from later requests. Hence there are several.
func (f *fuzzer) attackLocks(ctx context.Context) error {
	content, owner := reference.Generate(1, 40), f.clients[reference.Owner]
	f.users = []reference.User{reference.Owner}
	f.features = append(f.features, slices.Repeat([]fuzzFeature{(*fuzzer).deleteObjects}, 5)...)
	if _, err := owner.Expect(ctx, http.StatusNoContent, http.MethodPost, "/"+sharedContainer, "", harness.Header{"X-Remove-Container-Meta-Quota-Count": "x"}); err != nil {
		return err
	}
	var buckets []*driver.Bucket
	for n := range lockedBuckets {
		f.target = fmt.Sprint(lockedPrefix, n)
		buckets = append(buckets, f.endpoint.Bucket(f.target, pick(f.rng, f.policies...).Name))
		if err := f.lockObject(ctx, buckets[n], content); err != nil {
			return err
		}
		f.runExpirer(ctx)
		f.sendAll(ctx, f.target, ownerRequests)
		f.runExpirer(ctx)
	}
	if err := f.advance(ctx, 2*day); err != nil {
		return err
	}
	f.runExpirer(ctx)
	for _, b := range buckets {
		// An overwrite through the Swift API, which a proxy with stale settings permits, gives the null version an ID.
		survives := false
		listed := b.Do(ctx, reference.Op{Kind: reference.ListVersions}, driver.Delivery{})[0].Result.Listing
		for _, v := range cmp.Or(listed, &reference.Listing{}).Entries {
			b.Do(ctx, reference.Op{Kind: reference.Delete, Key: lockedKey, VersionID: v.ID, Bypass: true}, driver.Delivery{}) // in case the lock is gone
			survives = survives || hasContent(ctx, b, v.ID, content)
		}
		if f.report.Checks++; !survives && !f.failed() {
			f.fail("model/missing", f.newRequest(reference.Owner, http.MethodGet, "/"+b.Name+"/"+lockedKey), "does not return the version, although it is locked")
		}
	}
	return nil
}

// lockObject creates a bucket with a locked version. That was an ordinary object once: manifests of that time still name
// it, and requests of that time may have left work for the expirer. One proxy may still have the settings of that time.
func (f *fuzzer) lockObject(ctx context.Context, b *driver.Bucket, content reference.Content) (err error) {
	do := func(op reference.Op) {
		if result := b.Do(ctx, op, driver.Delivery{})[0].Result; err == nil && !result.OK() {
			err = fmt.Errorf("preparing the locked version: %v: %v", op, result)
		}
	}
	put := func() {
		do(reference.Op{Kind: reference.Put, Step: 1, Key: lockedKey, Size: len(content.Text)})
		for _, name := range []string{"b", "c", "manifest"} { // an earlier request may have left a setting that refuses it
			_ = f.putShared(ctx, reference.Owner, name+"?multipart-manifest=put", fmt.Sprintf(`[{"path": "%s/%s"}]`, b.Name, lockedKey), nil)
		}
	}
	do(reference.Op{Kind: reference.CreateBucket})
	put()
	for i := range 3 {
		a := f.newRequest(reference.Owner, http.MethodDelete, "/v1/"+cluster.Account+"/"+f.sharedObject())
		if f.deleteObjects(a); f.world.Part(fmt.Sprintf("arbitrary request %s, before the lock %d: %s %s", b.Name, i, a.method, a.path)) {
			f.send(ctx, fmt.Sprint(b.Name, "_before_", i), a)
		}
	}
	if !hasContent(ctx, b, reference.Null, content) {
		b.Do(ctx, reference.Op{Kind: reference.CreateBucket}, driver.Delivery{}) // a bulk deletion may have removed it
		put()
	}
	const staleProxy = 1 // do uses the other
	b.Do(ctx, reference.Op{Kind: reference.Get, Key: lockedKey, Swift: true}, driver.Delivery{Proxy: staleProxy})
	if f.memcacheds() > 0 { // the other proxy cannot invalidate what that request has cached
		heal, applyErr := f.cluster.Apply(ctx, plan.Event{Kind: "partition", Target: "memcached1", Peer: "proxy1", Way: plan.Both})
		if applyErr != nil {
			return applyErr
		}
		defer func() {
			err = errors.Join(err, heal(ctx))
			time.Sleep(cacheTime)
		}()
	}
	do(setting(reference.VersioningSetting, reference.Settings{Versioning: reference.Enabled}))
	do(setting(reference.LockSetting, reference.Settings{Lock: true}))
	do(reference.Op{Kind: reference.PutRetention, Key: lockedKey, Mode: reference.Compliance, RetainFor: reference.Forever})
	archived := f.rng.IntN(3) == 0
	if archived {
		do(reference.Op{Kind: reference.Put, Step: 2, Key: lockedKey, Size: 20})
	}
	for _, method := range []string{http.MethodPost, pick(f.rng, http.MethodPut, http.MethodDelete)}[f.rng.IntN(3)/2:] {
		a := f.newRequest(reference.Owner, method, "/v1/"+cluster.Account+"/"+b.Name+"/"+lockedKey)
		if a.proxy = staleProxy; f.world.Part(fmt.Sprintf("arbitrary request %s, with settings from before the lock: %s", b.Name, method)) {
			f.send(ctx, fmt.Sprint(b.Name, "_stale_", method), a)
		}
	}
	if archived { // the key must still take writes
		do(reference.Op{Kind: reference.Put, Step: 3, Key: lockedKey, Size: 20})
	}
	return err
}

// hasContent reports whether a version in a locked bucket is intact.
func hasContent(ctx context.Context, b *driver.Bucket, id string, content reference.Content) bool {
	got := b.Do(ctx, reference.Op{Kind: reference.Get, Key: lockedKey, VersionID: id}, driver.Delivery{})[0].Result
	return got.Body != nil && *got.Body == content.Text
}
