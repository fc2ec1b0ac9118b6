package access

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// replaceKey gives a user another key, and checks that nothing works that the old one has been exchanged for.
func (c *testCase) replaceKey(ctx context.Context) {
	who := pick(c.rng, c.owner, c.guest, c.user, c.admin)
	revoked := []identity{*who}
	if c.session != nil && c.session.parent == who {
		revoked = append(revoked, *c.session)
	}
	if who.isIAM() {
		c.callIAM(ctx, c.owner, "DeleteAccessKey", "UserName", who.name, "AccessKeyId", who.keys.AccessKeyID)
		who.keys.SecretAccessKey = fmt.Sprint("secret-", c.rng.Uint64())
		c.callIAM(ctx, c.owner, "CreateAccessKey", "UserName", who.name, "AccessKeyId", who.keys.AccessKeyID, "SecretAccessKey", who.keys.SecretAccessKey)
		time.Sleep(revocationTime)
	} else {
		c.replaceConfiguredKey(ctx, who)
	}
	c.note("%v gets another key", who)
	for _, old := range revoked {
		c.checkRevoked(ctx, &old)
	}
	if c.logIn(ctx, who); len(revoked) > 1 {
		c.beginSession(ctx)
	}
}

func (c *testCase) replaceConfiguredKey(ctx context.Context, who *identity) {
	option, key := "user_"+accountName+"_"+who.name+" = ", fmt.Sprint("key-", c.rng.Uint64())
	c.http.CloseIdleConnections()
	c.fail(c.cluster.EditProxyConf(ctx, func(text string) string {
		return strings.Replace(text, option+who.keys.SecretAccessKey, option+key, 1)
	}))
	who.keys.SecretAccessKey, c.configuredKeys[who.name] = key, key
}

// checkRevoked checks that the Swift API no longer knows a client's token.
func (c *testCase) checkRevoked(ctx context.Context, who *identity) {
	q := newRequest(swiftAPI, http.MethodGet, "", "")
	q.who = who
	c.report.Checks++
	if resp := c.send(ctx, q); resp.status != http.StatusUnauthorized {
		c.reportCase("not-revoked", string(who.kind), fmt.Sprintf("the token of %v gets %v after its key was replaced", who, resp), nil)
	}
	c.world.Mark("access: a token outlives no key")
}
