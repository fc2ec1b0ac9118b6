package access

import (
	"context"
	"fmt"
	"net/http"
)

const (
	bucketPrefix  = "bucket"
	keysPerBucket = 6
	// ownerWrites is the number of writes that fill the buckets.
	ownerWrites = 24
)

// setUp creates the users, fills the buckets and sets the policies.
func (c *testCase) setUp(ctx context.Context) {
	for _, letter := range []string{"a", "b", "c"} {
		name := fmt.Sprintf("%s%02d%s", bucketPrefix, c.number, letter)
		c.buckets = append(c.buckets, name)
		for range keysPerBucket {
			c.keys[name] = append(c.keys[name], c.drawDirectory()+c.newMarker())
		}
	}
	c.createIdentities(ctx)
	c.observer.dropAll()
	c.asAdministrator(ctx, newRequest(swiftAPI, http.MethodPost, "", "").withHeader("X-Account-Meta-Temp-Url-Key", c.newMarker()))
	later := [][]*request{c.createBucket(ctx, c.buckets[0], c.buckets[1]), c.createBucket(ctx, c.buckets[1], "")}
	for stage := range 3 {
		for range ownerWrites / 3 {
			c.addData(ctx)
		}
		for _, changes := range later {
			if stage < len(changes) {
				c.asAdministrator(ctx, changes[stage])
			}
		}
	}
	c.setPolicy(ctx, c.user, c.drawIdentityPolicy())
	c.setPolicy(ctx, c.role, c.drawIdentityPolicy())
	c.beginSession(ctx)
	for _, bucket := range c.buckets[:2] {
		c.changeBucketPolicy(ctx, bucket)
	}
}

// asAdministrator sends a request as the observer. It may fail, because the view shows what it has done.
func (c *testCase) asAdministrator(ctx context.Context, q *request) response {
	q.who = c.observer.user
	if q.api == s3API && c.view != nil && c.view.bucketOf(q.container).closed {
		q.withHeader(importHeader, importSource)
	}
	resp := c.send(ctx, q.withHeader("User-Agent", observerAgent))
	c.note("the administrator sends %v: %v", q, resp)
	c.observe(ctx)
	return resp
}

// createBucket creates a bucket, and returns the changes of its versioning that are due while it is filled.
// It can use another bucket as its archive, unless that is "".
func (c *testCase) createBucket(ctx context.Context, name, archive string) (later []*request) {
	create := newRequest(s3API, http.MethodPut, name, "")
	settings := newRequest(swiftAPI, http.MethodPost, name, "").withHeader("X-Container-Meta-Note", c.newMarker())
	switch c.rng.IntN(8) {
	case 0:
		create.withHeader("X-Amz-Bucket-Object-Lock-Enabled", "true")
	case 1, 2, 3:
		later = []*request{setVersioning(name, "Enabled")}
	case 4:
		later = []*request{setVersioning(name, "Enabled"), setVersioning(name, "Suspended")}
	case 5:
		if archive != "" {
			later = []*request{newRequest(swiftAPI, http.MethodPost, name, "").withHeader(pick(c.rng, "X-Versions-Location", "X-History-Location"), archive)}
		}
	}
	if !oneIn(c.rng, 4) {
		settings.withHeader(tempURLKey, c.newMarker())
	}
	if oneIn(c.rng, 4) {
		settings.withHeader("X-Container-Meta-Web-Listings", "true").withHeader("X-Container-Meta-Web-Index", markerPattern.FindString(c.keys[name][0]))
	}
	if resp := c.asAdministrator(ctx, create); !resp.succeeded() {
		c.fail(fmt.Errorf("%v got %v", create, resp))
	}
	c.asAdministrator(ctx, settings)
	c.changeACLs(ctx, name)
	return later
}

const tempURLKey = "X-Container-Meta-Temp-Url-Key"

// addData makes a random write of the administrator, who mostly adds objects.
func (c *testCase) addData(ctx context.Context) {
	t := c.drawTarget()
	switch c.rng.IntN(12) {
	case 0, 1:
		c.uploadParts(ctx, t)
	case 2:
		c.asAdministrator(ctx, pick(c.rng, (*testCase).putSymlink, (*testCase).putDLO, (*testCase).putSLO)(c, t))
	case 3:
		c.asAdministrator(ctx, c.deleteObject(s3API, t))
	default:
		q := c.putObject(s3API, c.drawAnyKey(t.bucket))
		if t.bucket.hasLock() && oneIn(c.rng, 2) {
			c.addLock(q)
		} else if oneIn(c.rng, 10) {
			q = c.putObject(swiftAPI, t).withHeader("X-Delete-After", expiryDelaySeconds)
		} else if oneIn(c.rng, 2) {
			c.addGrant(q)
		}
		c.asAdministrator(ctx, q)
	}
}

// uploadParts begins a multipart upload, and mostly completes it.
func (c *testCase) uploadParts(ctx context.Context, t subject) {
	create := c.createUpload(t)
	if oneIn(c.rng, 3) {
		c.addGrant(create)
	}
	id := element(c.asAdministrator(ctx, create).body, "UploadId")
	if id == "" {
		return
	}
	c.asAdministrator(ctx, t.request(s3API, http.MethodPut).withQuery("uploadId", id).withQuery("partNumber", "1").withBody(c.newMarker()))
	if !oneIn(c.rng, 3) {
		c.asAdministrator(ctx, completion(c.view.buckets[t.bucket.name], t.key, id))
	}
}

// administer makes a random administrative change.
func (c *testCase) administer(ctx context.Context) {
	switch c.rng.IntN(18) {
	case 0:
		c.movePath(ctx, pick(c.rng, c.user, c.admin))
	case 1, 2:
		c.beginSession(ctx)
	case 3, 4:
		c.changeBucketPolicy(ctx, c.drawBucket())
	case 5:
		c.changeACLs(ctx, c.drawBucket())
	case 6:
		c.setPolicy(ctx, c.admin, c.drawAdministratorPolicy())
	case 7, 8, 9, 10:
		c.addData(ctx)
	case 11:
		c.beginImport(ctx)
	case 12:
		c.replaceKey(ctx)
	default:
		c.setPolicy(ctx, pick(c.rng, c.user, c.user, c.user, c.user, c.role), c.drawIdentityPolicy())
	}
}

// beginImport creates the last bucket as an import does, with a policy and an object, unless it exists.
func (c *testCase) beginImport(ctx context.Context) {
	name := c.buckets[len(c.buckets)-1]
	if !c.asAdministrator(ctx, newRequest(s3API, http.MethodPut, name, "").withHeader(importHeader, importSource)).succeeded() {
		return
	}
	c.changeBucketPolicy(ctx, name)
	c.asAdministrator(ctx, c.putObject(s3API, c.drawAnyKey(c.view.bucketOf(name))))
}

// drawAdministratorPolicy returns an inline policy that, if it is a Deny, ends the administrator's ownership.
func (c *testCase) drawAdministratorPolicy() *policy {
	p := &policy{statements: []statement{c.drawStatement(pick(c.rng, allow, allow, deny), c.drawScope())}}
	p.render("")
	return p
}

func (c *testCase) changeBucketPolicy(ctx context.Context, bucket string) {
	q := newRequest(s3API, http.MethodDelete, bucket, "").withQuery("policy", "")
	if !oneIn(c.rng, 4) {
		q.method, q.body = http.MethodPut, c.drawBucketPolicy(bucket)
	}
	if resp := c.asAdministrator(ctx, q); resp.status == http.StatusBadRequest {
		c.fail(fmt.Errorf("the policy %s got %v", q.body, resp))
	}
}

func (c *testCase) changeACLs(ctx context.Context, bucket string) {
	q := newRequest(swiftAPI, http.MethodPost, bucket, "")
	q.withHeader("X-Container-Read", c.drawReadACL()).withHeader("X-Container-Write", pick(c.rng, "", c.guest.keys.AccessKeyID))
	c.asAdministrator(ctx, q)
	if c.deployment.s3ACL {
		c.asAdministrator(ctx, c.addGrant(newRequest(s3API, http.MethodPut, bucket, "").withQuery("acl", "")))
	}
}

func (c *testCase) drawReadACL() string {
	return pick(c.rng, "", "", "", c.guest.keys.AccessKeyID, c.guest.keys.AccessKeyID, ".r:*", ".r:*,.rlistings")
}
