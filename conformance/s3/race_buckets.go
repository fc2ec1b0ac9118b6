package s3

func bucketRaces() []race {
	return []race{
		{"race-delete-bucket-put", "exactly one of deleting a bucket and writing to it succeeds", nil, deleteBucketAgainstPut(false)},
		{"race-delete-versioned-bucket-put", "exactly one of deleting a versioned bucket and writing to it succeeds", nil, deleteBucketAgainstPut(true)},
		{"race-create-bucket", "one of two concurrent CreateBucket requests succeeds, and only its settings apply", nil, createBucketTwice},
		{"race-recreate-bucket", "a bucket can be created again right after its deletion", nil, recreateBucket(false)},
		{"race-recreate-bucket-put", "an upload that outlasts the deletion of its bucket and a refused upload succeeds only if it is stored", nil, recreateBucketDuringPuts},
		{"stale-recreate-bucket", "a bucket can be created again even if a node missed its deletion", nil, recreateBucket(true)},
		{"stale-put-to-deleted-bucket", "a node that missed the deletion of a bucket does not resurrect it", nil, changeDeletedBucket},
		{"stale-delete-bucket", "a rejected DeleteBucket keeps the bucket's settings even if a stale node considers it empty", nil, deleteBucketWithMissedObject},
	}
}

// taggedBucket creates a bucket with a tag, which shows later whether the bucket survived.
func taggedBucket(e *Env) string {
	b := e.keptBucket()
	e.do("PUT", b, query("tagging"), tags("k=v")).status(200, 204)
	return b
}

// wantBucketIntact expects the round's bucket to still have its tag and its object.
func (r *round) wantBucketIntact() {
	r.b.do("GET", r.bucket, query("tagging")).status(200).wantTexts("TagSet/Tag/Key", "k")
	r.b.do("GET", r.bucket).status(200).wantTexts("Contents/Key", r.key)
	r.wantContent("data")
}

func deleteBucketAgainstPut(versioned bool) func(*round) steps {
	return func(r *round) steps {
		r.useNewBucket(taggedBucket)
		if versioned {
			r.a.do("PUT", r.bucket, query("versioning"), versioning("Enabled")).status(200)
		}
		return r.deleteBucketAndPut()
	}
}

func (r *round) deleteBucketAndPut() steps {
	written := false
	return steps{
		act: func() {
			got := r.overlap(r.a.retrying("DELETE", r.bucket), r.b.retrying("PUT", r.path, body("data")))
			if written = got[1].succeeded(); written {
				got[0].wantError(409, "BucketNotEmpty")
				return
			}
			got[1].wantError(404, "NoSuchBucket")
			got[0].status(204)
		},
		check: func() {
			if written {
				r.wantBucketIntact()
				return
			}
			r.b.do("HEAD", r.bucket).status(404)
		},
	}
}

func createBucketTwice(r *round) steps {
	r.useNewBucket(plainBucket)
	r.a.do("DELETE", r.bucket).status(204)
	groups := [][]string{nil, {"http://acs.amazonaws.com/groups/global/AllUsers"}} // grantee groups of each client's ACL
	winner := 0
	return steps{
		act: func() {
			got := r.overlap(r.a.retrying("PUT", r.bucket, hdr("X-Amz-Acl", "private")),
				r.b.retrying("PUT", r.bucket, hdr("X-Amz-Acl", "public-read")))
			if got[1].succeeded() {
				winner = 1
			}
			got[winner].status(200)
			got[1-winner].wantError(409, "BucketAlreadyOwnedByYou")
		},
		check: func() {
			r.b.do("GET", r.bucket, query("acl")).status(200).wantTexts("AccessControlList/Grant/Grantee/URI", groups[winner]...)
		},
	}
}

func recreateBucket(missed bool) func(*round) steps {
	return func(r *round) steps {
		r.useNewBucket(taggedBucket)
		r.a.put(r.bucket, r.key, "old")
		r.a.do("DELETE", r.path).status(204)
		remove := func() { r.a.do("DELETE", r.bucket).status(204) }
		create := func() {
			r.b.do("PUT", r.bucket).status(200)
			r.a.put(r.bucket, r.key, "new")
		}
		check := func() {
			r.wantContent("new")
			r.b.do("GET", r.bucket, query("tagging")).wantError(404, "NoSuchTagSet")
			r.b.do("GET", r.bucket, query("acl")).status(200).wantTexts("Owner/ID", r.user.Name)
		}
		if missed {
			return steps{whileDown: remove, act: create, check: check}
		}
		return steps{act: func() { remove(); create() }, check: check}
	}
}

func recreateBucketDuringPuts(r *round) steps {
	r.useNewBucket(plainBucket)
	want := ""
	return steps{
		act: func() {
			older, newer := r.beginPut(r.a, "older"), r.beginPut(r.b, "newer")
			defer older() // if an expectation fails
			defer newer()
			r.a.do("DELETE", r.bucket).status(204)
			newer().wantError(404, "NoSuchBucket")
			r.b.do("PUT", r.bucket).status(200)
			if older().succeeded() {
				want = "older"
			}
		},
		check: func() { r.wantContent(want) },
	}
}

func changeDeletedBucket(r *round) steps {
	r.useNewBucket(taggedBucket)
	return steps{
		whileDown: func() { r.a.do("DELETE", r.bucket).status(204) },
		act: func() {
			r.b.do("PUT", r.bucket, query("tagging"), tags("k=w")).wantError(404, "NoSuchBucket")
			r.b.do("PUT", r.path, body("data")).wantError(404, "NoSuchBucket")
		},
		check: func() { r.b.do("HEAD", r.bucket).status(404) },
	}
}

func deleteBucketWithMissedObject(r *round) steps {
	r.useNewBucket(taggedBucket)
	return steps{
		whileDown: func() { r.a.put(r.bucket, r.key, "data") },
		act:       func() { r.b.do("DELETE", r.bucket).wantError(409, "BucketNotEmpty") },
		check:     r.wantBucketIntact,
	}
}
