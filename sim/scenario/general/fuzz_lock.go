package general

import (
	"context"
	"fmt"
	"net/http"

	"apus/sim/driver"
	"apus/sim/reference"
)

// The version that the owner's arbitrary requests try to destroy.
const (
	lockedBucket  = "locked"
	lockedKey     = "secret"
	ownerRequests = 50
)

// attackLock points the owner's arbitrary requests at a locked version, which must survive them and the expirer.
// It was an ordinary object once, and manifests of that time still name it.
func (f *fuzzer) attackLock(ctx context.Context) error {
	b, content := f.endpoint.Bucket(lockedBucket, pick(f.rng, f.policies...).Name), reference.Generate(1, 40)
	do := func(op reference.Op) reference.Result { return b.Do(ctx, op, driver.Delivery{})[0].Result }
	for _, op := range []reference.Op{
		{Kind: reference.CreateBucket}, {Kind: reference.Put, Step: 1, Key: lockedKey, Size: len(content.Text)},
		setting(reference.VersioningSetting, reference.Settings{Versioning: reference.Enabled}), setting(reference.LockSetting, reference.Settings{Lock: true}),
		{Kind: reference.PutRetention, Key: lockedKey, Mode: reference.Compliance, RetainFor: reference.Forever},
	} {
		if result := do(op); !result.OK() {
			return fmt.Errorf("preparing the locked version: %v: %v", op, result)
		}
		for _, name := range []string{"b", "c", "index"} {
			if op.Kind == reference.Put { // the quota may refuse it
				_, _, _ = f.clients[reference.Owner].Do(ctx, http.MethodPut, "/"+sharedContainer+"/"+name+"?multipart-manifest=put", `[{"path": "locked/secret"}]`, nil)
			}
		}
	}
	f.users, f.target, f.features = []reference.User{reference.Owner}, lockedBucket, append(f.features, (*fuzzer).deleteObjects, (*fuzzer).deleteObjects)
	f.sendAll(ctx, "owner", ownerRequests)
	if err := f.advance(ctx, 2*day); err != nil {
		return err
	}
	f.runExpirer(ctx)
	got := do(reference.Op{Kind: reference.Get, Key: lockedKey, VersionID: reference.Null})
	if f.report.Checks++; (got.Body == nil || *got.Body != content.Text) && !f.failed() {
		f.fail("model/missing", f.newRequest(reference.Owner, http.MethodGet, "/"+lockedBucket+"/"+lockedKey), "gets %v, although the version is locked", got)
	}
	return nil
}
