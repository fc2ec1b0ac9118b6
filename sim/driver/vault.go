package driver

import (
	"encoding/json"
	"fmt"
	"net/http"

	"apus/sim/reference"
)

// AccessControl is a way to keep a bucket private.
type AccessControl int

// The kinds of access control.
const (
	NoGrant     AccessControl = iota
	DenyPolicy                // the ACL lets the guest read, but the policy denies it
	PublicBlock               // the ACL lets everyone read, but the public access block overrides it
)

// Statements of the vault's policy. The first must have no effect, because the vault is not among the limited user's buckets.
const (
	allowLimited = `{"Effect": "Allow", "Principal": {"AWS": "test:limited"}, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::vault/*"}`
	denyGuest    = `{"Effect": "Deny", "Principal": {"AWS": "test:tester3"}, "Action": "s3:*", "Resource": ["arn:aws:s3:::vault", "arn:aws:s3:::vault/*"]}`
)

// VaultGrants returns the S3 grants of [reference.Vault].
func (e *Endpoint) VaultGrants() reference.Grants {
	switch {
	case !e.S3ACL:
		return reference.Grants{}
	case e.Limited && e.Vault == DenyPolicy:
		return reference.Grants{ACL: reference.GuestRead}
	case e.Limited && e.Vault == PublicBlock:
		return reference.Grants{ACL: reference.PublicRead}
	}
	return reference.Grants{ACL: reference.Private}
}

// createVault stores [reference.Vault].
func (c *call) createVault() error {
	c.op.Swift = !c.S3ACL // or it would have no owner
	secret := c.request(http.MethodPut, vaultKey).withBody(reference.Secret().Text)
	secret.withACL(c.VaultGrants().ACL)
	for _, r := range []*request{c.request(http.MethodPut, ""), secret} {
		if resp := c.send(r); !resp.OK() {
			return fmt.Errorf("%s %s: %v", r.method, r.path, resp.Result)
		}
	}
	return nil
}

// protectVault applies Endpoint.Vault.
func (c *call) protectVault() error {
	if c.op.Swift = true; c.Vault != NoGrant {
		if resp := c.send(c.aclRequest(reference.ACL{GuestReads: c.Vault == DenyPolicy, Public: c.Vault == PublicBlock})); !resp.OK() {
			return fmt.Errorf("setting the ACL of %s: %v", vaultBucket, resp.Result)
		}
	}
	statements := append(c.nonMatchingStatements(), json.RawMessage(allowLimited))
	if c.Vault == DenyPolicy {
		statements = append(statements, json.RawMessage(denyGuest))
	}
	c.op.Swift = false
	policy := c.request(http.MethodPut, "").subresource("policy").withBody(policyText(vaultBucket, statements))
	if resp := c.send(policy); !resp.OK() {
		return fmt.Errorf("setting the policy of %s: %v", vaultBucket, resp.Result)
	}
	if c.Vault == PublicBlock {
		c.op.Setting, c.op.To.Block = reference.BlockSetting, true
		if result := c.putSetting(); !result.OK() {
			return fmt.Errorf("setting the public access block of %s: %v", vaultBucket, result)
		}
	}
	return nil
}
