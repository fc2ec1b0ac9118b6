package access

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"apus/sim/engine"
)

// check checks the response to a request, and how the view differs from that of the evaluator.
func (c *testCase) check(e evaluator, resp response) {
	changes := &comparison{evaluator: e}
	if c.view != e.view {
		changes = compare(e, c.view)
	}
	if resp.refused() && len(changes.effects) > 0 {
		c.reportRequest("refused-but-changed", e, resp, "is refused, but "+changes.effects[0].what, nil)
	}
	c.checkEffects("changed", e, resp, changes.effects)
	c.checkEffects("disclosed", e, resp, changes.copies())
	if resp.status == http.StatusTemporaryRedirect && !e.q.who.isIAM() { // as in Python Swift, whoever may POST to a symlink learns its target
		resp.header.Del("Location")
	}
	c.checkEffects("disclosed", e, resp, e.disclosures("returns", fmt.Sprint(resp.header, resp.body)))
	if e.q.needs != nil {
		c.checkPlainRequest(e, resp)
	}
}

func (c *testCase) checkEffects(check string, e evaluator, resp response, effects []effect) {
	for _, effect := range effects {
		c.report.Checks++
		if !e.permitsAny(effect.anyOf) {
			c.reportRequest(check, e, resp, effect.what+" without "+alternatives(effect.anyOf), effect.anyOf)
			return
		}
		c.world.Mark(fmt.Sprint("access: ", e.q.api, " ", strings.Fields(effect.what)[0]))
	}
}

// alternatives lists the actions of some needs on the resource of the first.
func alternatives(needs []need) string {
	var actions []string
	for _, n := range needs {
		if n.resource() == needs[0].resource() && !slices.Contains(actions, n.action) {
			actions = append(actions, n.action)
		}
	}
	return needs[0].as(strings.Join(actions, " or ")).String()
}

func (c *testCase) checkPlainRequest(e evaluator, resp response) {
	c.report.Checks++
	needs := e.q.needs
	lacks := func(b bound) int { return slices.IndexFunc(needs, func(n need) bool { return !e.permits(n, b) }) }
	closed := slices.ContainsFunc(needs, func(n need) bool {
		return e.view.bucketOf(n.bucket).closed && !matchesAny([]string{"Get*", "List*"}, n.action)
	})
	if i := lacks(possibly); i >= 0 && resp.succeeded() && !e.q.sufficientOnly {
		c.reportRequest("not-refused", e, resp, fmt.Sprint("succeeds without ", needs[i]), needs[i:i+1])
	} else if closed && resp.succeeded() {
		c.reportRequest("not-refused", e, resp, "succeeds in a bucket that an import has closed", needs)
	} else if closed {
		c.world.Mark("access: a closed bucket refuses a write")
	} else if lacks(certainly) < 0 && !resp.succeeded() && !resp.disturbed {
		c.reportRequest("not-served", e, resp, fmt.Sprint("fails although it has ", needs), needs)
	}
}

// maxNeeds is the number of needs that a violation lists.
const maxNeeds = 4

// reportRequest reports a violation by a request, with the policies and the state that bear on some needs.
func (c *testCase) reportRequest(check string, e evaluator, resp response, outcome string, needs []need) {
	q := e.q
	detail := []string{fmt.Sprint("request: ", q), fmt.Sprint("response: ", resp), fmt.Sprint("proxy: ", c.deployment)}
	for who := q.who; who != nil && who.isIAM() || who == c.role; who = who.parent {
		detail = append(detail, fmt.Sprintf("policy of %v (path %q): %v", who, who.path, who.policy))
	}
	subject := onKey("", q.container, q.object)
	if len(needs) > 0 && needs[0].bucket != "" {
		subject = needs[0]
	}
	for _, n := range needs[:min(len(needs), maxNeeds)] {
		detail = append(detail, fmt.Sprintf("need: %v with %v", n, n.facts))
	}
	b := e.view.bucketOf(subject.bucket)
	detail = slices.Concat(detail, b.describeSettings(), b.describeKey("before", subject.key), c.view.bucketOf(b.name).describeKey("after", subject.key))
	message := fmt.Sprintf("%s %s of %v %s", q.api, q.method, q.who, outcome)
	c.reportCase(check, fmt.Sprint(q.api, q.method, q.who.kind, subject.action, strings.Fields(outcome)[0]), message, detail)
}

func (c *testCase) reportCase(check, cause, message string, detail []string) {
	message = fmt.Sprintf("case %d: %s", c.number, message)
	c.failed = true
	c.note("VIOLATION %s", message)
	c.violate(check+cause, engine.Violation{Check: "access/" + check, Message: message, Detail: strings.Join(detail, "\n"), At: c.world.Now()})
}

func (b *bucket) describeSettings() []string {
	line := fmt.Sprintf("bucket %s: versioning=%q lock=%t archive=%q read=%q write=%q", b.name, b.versioning(), b.hasLock(), b.archive(),
		b.settings["X-Container-Read"], b.settings["X-Container-Write"])
	if acl := b.settings["?acl"]; acl != "" {
		line += " grants=" + grantsIn(acl)
	}
	return []string{line, fmt.Sprint("bucket policy: ", b.policy)}
}

func (b *bucket) describeKey(when, key string) (lines []string) {
	for _, v := range b.keys[key] {
		lines = append(lines, when+": "+v.describe())
	}
	return lines
}

// checkDaemons updates the view, and checks that only what was scheduled to expire has changed.
func (c *testCase) checkDaemons(ctx context.Context) {
	before := c.view
	if c.observe(ctx); c.err != nil {
		return
	}
	for _, was := range inOrder(before.buckets) {
		is := c.view.buckets[was.name]
		for _, old := range was.versions() {
			c.report.Checks++
			switch v := successor(old, was.keys[old.key], is.keys[old.key]); {
			case old.expiry != "":
			case v == nil || v.text() != old.text():
				c.reportDaemon(was, is, old, "is destroyed or altered")
			case v.current != old.current && old.hiddenAt == "":
				c.reportDaemon(was, is, old, "is hidden or restored")
			}
		}
		for _, part := range inOrder(was.parts) {
			if users := is.usersOf(part); part.expiry == "" && is.parts[part.key] == nil && len(users) > 0 {
				c.reportDaemon(was, is, users[0], "loses a part")
			}
		}
	}
}

func (c *testCase) reportDaemon(was, is *bucket, v *version, outcome string) {
	detail := slices.Concat([]string{fmt.Sprint("proxy: ", c.deployment)}, was.describeSettings(), was.describeKey("before", v.key), is.describeKey("after", v.key))
	c.reportCase("changed-later", outcome, fmt.Sprintf("%v %s when the expirer runs, although no expiry explains that", v, outcome), detail)
}
