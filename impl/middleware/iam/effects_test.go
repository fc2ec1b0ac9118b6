package iam_test

import (
	"fmt"
	"testing"

	"apus/impl/client/iamapi"
)

func TestPostToVersionNeedsRightToDeleteIt(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		writer := owner.user("writer", string(iamapi.BucketsPolicy([]string{"data"}, false))).swift()
		writer.want(202, "POST /data/in/a", "")
		owner.want(200, "PUT /data?versioning", enableVersioning)
		writer.want(201, "PUT /data/new", "x")
		for _, request := range []string{"POST /data/in/a", "POST /data/new"} {
			writer.want(403, request, "")
			writer.want(403, request, "", "X-Delete-After", "1")
			writer.want(403, request, "", "X-Object-Manifest", "data/out")
		}
		owner.user("deleter", "read-write").swift().want(202, "POST /data/new", "")
	})
}

func TestCopyNeedsRightsToItsTagsAndSource(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		owner.want(200, "PUT /other/tagged", "x", "X-Amz-Tagging", "a=b")
		for i, deny := range []string{
			statement("Deny", "s3:GetObjectTagging", "other/*"),
			statement("Deny", "s3:PutObjectTagging", "data/*"),
			`{"Effect":"Deny","Action":"s3:PutObjectTagging","Resource":"*","Condition":{"StringEquals":{"s3:RequestObjectTag/a":"b"}}}`,
			`{"Effect":"Deny","Action":"s3:PutObject","Resource":"*","Condition":{"StringLike":{"s3:x-amz-copy-source":"other/t*"}}}`,
		} {
			u := owner.user(fmt.Sprint("u", i), "read-write", document(deny))
			u.want(403, "PUT /data/copy", "", "X-Amz-Copy-Source", "/other/tagged")
			u.swift().want(403, "COPY /other/tagged", "", "Destination", "data/copy")
			u.want(200, "PUT /data/untagged", "", "X-Amz-Copy-Source", "/other/in/a")
			u.swift().want(201, "COPY /other/in/a", "", "Destination", "data/untagged")
		}
		owner.want(404, "HEAD /data/copy", "")
		u := owner.user("allowed", "read-write")
		u.want(200, "PUT /data/copy", "", "X-Amz-Copy-Source", "/other/tagged")
		u.swift().want(201, "COPY /other/tagged", "", "Destination", "data/copy")
	})
}

func TestBucketPolicyBindsAdministratorInSwift(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		admin := owner.user("admin", "admin").swift()
		owner.want(204, "PUT /data?policy", document(`{"Effect":"Deny","Principal":"*","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::data/in/*"}`))
		admin.want(403, "DELETE /data/in/a", "")
		admin.want(403, "POST /data/in/a", "", "X-Delete-After", "1")
		admin.want(403, "POST /other", "", "X-Versions-Location", "data")
		admin.want(200, "GET /data/in/a", "")
		admin.want(204, "DELETE /data/out/b", "")
	})
}
