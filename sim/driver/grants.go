package driver

import (
	"encoding/xml"
	"fmt"
	"net/http"
	"strings"

	"apus/sim/reference"
)

const (
	groupPrefix = "http://acs.amazonaws.com/groups/global/"
	allUsers    = groupPrefix + "AllUsers"
)

// grant is an entry of an S3 ACL. It names a user or a group.
type grant struct {
	ID         string `xml:"Grantee>ID"`
	URI        string `xml:"Grantee>URI"`
	Permission string
}

// accessControlPolicy is the response to GetBucketAcl and GetObjectAcl.
type accessControlPolicy struct {
	XMLName xml.Name `xml:"AccessControlPolicy"`
	Owner   string   `xml:"Owner>ID"`
	Grants  []grant  `xml:"AccessControlList>Grant"`
}

func grantee(u reference.User) string { return fmt.Sprintf("id=%q", users[u].Name) }

// withACL adds the headers that give an object an ACL.
func (r *request) withACL(acl reference.ObjectACL) *request {
	if acl == reference.GuestRead {
		return r.set("X-Amz-Grant-Read", grantee(reference.Guest))
	}
	return r.set("X-Amz-Acl", string(acl))
}

func (c *call) putACL() reference.Result {
	return c.send(c.version(http.MethodPut).subresource("acl").withACL(c.op.ACL)).Result
}

func (c *call) getACL() reference.Result {
	var doc accessControlPolicy
	resp := c.send(c.version(http.MethodGet).subresource("acl"))
	if !resp.decode(&doc) {
		return resp.Result
	}
	owners := map[string]reference.User{users[reference.Owner].Name: reference.Owner, users[reference.Guest].Name: reference.Guest}
	acls := map[grant]reference.ObjectACL{
		{URI: allUsers, Permission: "READ"}:                           reference.PublicRead,
		{URI: groupPrefix + "AuthenticatedUsers", Permission: "READ"}: reference.AuthenticatedRead,
		{ID: users[reference.Owner].Name, Permission: "FULL_CONTROL"}: reference.BucketOwnerControl,
		{ID: users[reference.Guest].Name, Permission: "READ"}:         reference.GuestRead,
	}
	owner, valid := owners[doc.Owner]
	got := reference.Grants{Owner: owner, ACL: reference.Private}
	for _, g := range doc.Grants {
		if g.ID != doc.Owner {
			valid = valid && got.ACL == reference.Private && acls[g] != ""
			got.ACL = acls[g]
		}
	}
	if resp.Fields[reference.Value] = got.String(); !valid {
		resp.malformed()
	}
	return resp.Result
}

// bucketGrantsRequest returns the PutBucketAcl request that corresponds to a Swift ACL.
func (c *call) bucketGrantsRequest(acl reference.ACL) *request {
	r := c.request(http.MethodPut, "").subresource("acl").set("X-Amz-Grant-Full-Control", grantee(reference.Owner))
	var readers []string
	if acl.Public {
		readers = append(readers, fmt.Sprintf("uri=%q", allUsers))
	}
	if acl.GuestReads {
		readers = append(readers, grantee(reference.Guest))
	}
	if acl.GuestWrites {
		r.set("X-Amz-Grant-Write", grantee(reference.Guest))
	}
	return r.set("X-Amz-Grant-Read", strings.Join(readers, ","))
}

// withBucketGrants adds the ACL in the response to GetBucketAcl to the result.
func (r *response) withBucketGrants() reference.Result {
	var doc accessControlPolicy
	if !r.decode(&doc) {
		return r.Result
	}
	var s reference.Settings
	for _, g := range doc.Grants {
		switch guest := users[reference.Guest].Name; g {
		case grant{URI: allUsers, Permission: "READ"}:
			s.ACL.Public = true
		case grant{ID: guest, Permission: "READ"}:
			s.ACL.GuestReads = true
		case grant{ID: guest, Permission: "WRITE"}:
			s.ACL.GuestWrites = true
		case grant{ID: users[reference.Owner].Name, Permission: "FULL_CONTROL"}:
		default:
			r.malformed()
		}
	}
	r.Fields[reference.Value] = s.Value(reference.ACLSetting)
	return r.Result
}
