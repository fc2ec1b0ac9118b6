package iam

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/conformance/s3"
	"apus/conformance/target"
	"apus/impl/client/iamclient"
	"apus/impl/host"
	"apus/impl/s3/iamapi"
	"apus/sim/cluster"
)

const (
	users, roles = 4, 2
	objects      = 3
	allObjects   = grant(1<<objects - 1)
	// maxUnsettled is the number of changes of one record that may yet take effect. Each doubles the orders that the check follows.
	maxUnsettled = 12
	// patience is how long the administrators leave a record alone for each such change beyond the first few.
	patience   = 10 * time.Second
	groupName  = "group"
	managedARN = "arn:aws:iam::test:policy/managed"
)

// The actions. An asterisk stands for the kind of record.
const (
	create, remove, update          = "Create*", "Delete*", "Update*"
	putInline, deleteInline         = "Put*Policy", "Delete*Policy"
	attach, detach, newVersion      = "Attach*Policy", "Detach*Policy", "CreatePolicyVersion"
	createKey, updateKey, deleteKey = "CreateAccessKey", "UpdateAccessKey", "DeleteAccessKey"
	join, leave                     = "AddUserToGroup", "RemoveUserFromGroup"
	rename                          = "UpdateGroup"
	getObject, login                = "GetObject", "login"
	assumeRole, getSessionToken     = "AssumeRole", "GetSessionToken"
)

// record is a user, a role, the group or the managed policy.
type record struct {
	kind, name string
	actions    []string // to draw from
	known      state    // as far as the clients know
	keys       []int    // that they have tried to create
	changes    []*change
	unsettled  []*change
	periods    []period
}

func newRecords() (all []*record) {
	both := []string{create, remove, putInline, putInline, putInline, deleteInline, attach, detach}
	for i := range users {
		all = append(all, &record{kind: "User", name: fmt.Sprint("user", i), actions: append(both, update, update, createKey, createKey, updateKey, updateKey, deleteKey, join, join, leave)})
	}
	for i := range roles {
		all = append(all, &record{kind: "Role", name: fmt.Sprint("role", i), actions: append(both, remove)})
	}
	all = append(all, &record{kind: "Group", name: groupName, actions: []string{putInline, putInline, deleteInline, attach, detach, rename}})
	return append(all, &record{kind: "Policy", name: "managed", actions: []string{newVersion}})
}

// exchange is what a client has observed of an operation.
type exchange struct {
	start, end time.Duration
	status     int // 0 if there was no response
	code       string
}

func (x exchange) unknown() bool { return x.status == 0 || x.status >= http.StatusInternalServerError }

func (x exchange) String() string {
	return fmt.Sprintf("%.3f to %.3f: %d %s", x.start.Seconds(), x.end.Seconds(), x.status, x.code)
}

// change is an operation of an administrator.
type change struct {
	exchange
	record  *record
	action  string
	id, key int
	policy  grant
	disable bool
	bit     uint64 // see linearize
}

func (c *change) String() string {
	return fmt.Sprintf("#%d %s %s (key #%d, policy %03b, disable %t) %v", c.id, strings.Replace(c.action, "*", c.record.kind, 1), c.record.name, c.key, c.policy, c.disable, c.exchange)
}

// credential is an access key, or a session or Swift token that derives from one.
type credential struct {
	user, role  *record
	key, roleID int
	limit       grant // the session policy
	session     *iamapi.Credentials
	token       string
	issued      *exchange // in which the key was last used to derive it
}

func accessKey(n int) iamapi.Credentials {
	return iamapi.Credentials{AccessKeyID: fmt.Sprint("key-", n), SecretAccessKey: fmt.Sprintf("secret-of-key-%04d", n)}
}

// request is an operation of a user.
type request struct {
	exchange
	credential
	action string
	object int
}

func (q *request) String() string {
	role := ""
	if q.role != nil {
		role = fmt.Sprintf(", %s #%d", q.role.name, q.roleID)
	}
	return fmt.Sprintf("%s by %s (object %03b, key #%d%s, session %t with policy %03b, Swift token %t) %v",
		q.action, q.user.name, 1<<q.object, q.key, role, q.session != nil, q.limit, q.token != "", q.exchange)
}

// document returns the text of a policy, or "" if there is none.
func (g grant) document() string {
	if g == 0 {
		return ""
	}
	resources := []string{"arn:aws:iam::test:role/*"}
	for i := range objects {
		if g&(1<<i) != 0 {
			resources = append(resources, fmt.Sprint("arn:aws:s3:::bucket/", i))
		}
	}
	text, _ := json.Marshal(resources) // strings cannot fail
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:GetObject","sts:AssumeRole"],"Resource":` + string(text) + `}]}`
}

func drawGrant(rng *rand.Rand) grant { return 1 + grant(rng.IntN(int(allObjects))) }

// recent returns an index below n, more often one of the last.
func recent(rng *rand.Rand, n int) int { return n - 1 - int(rng.ExpFloat64()*1.5)%n }

// setUp stores the objects, and creates every record with a policy and a key.
func (w *Workload) setUp(ctx context.Context) error {
	_, err := w.site.Owner.Expect(ctx, http.StatusCreated, "PUT", "/bucket", "", nil)
	for i := 0; i < objects && err == nil; i++ {
		_, err = w.site.Owner.Expect(ctx, http.StatusCreated, "PUT", fmt.Sprint("/bucket/", i), "content", nil)
	}
	rng, id := w.world.Stream("setup"), 0
	for _, rec := range w.records {
		for _, action := range map[string][]string{"User": {create, putInline, createKey}, "Role": {create, putInline}, "Group": {create, putInline}, "Policy": {create}}[rec.kind] {
			id++
			w.send(ctx, drawChange(rng, rec, action, id))
		}
	}
	return err
}

func drawChange(rng *rand.Rand, rec *record, action string, id int) *change {
	c := &change{record: rec, action: action, id: id}
	if action == putInline || rec.kind == "Policy" {
		c.policy = drawGrant(rng)
	}
	if action == updateKey || action == deleteKey {
		c.key = rec.drawKey(rng)
	}
	c.disable = (action == update || action == updateKey) && rng.IntN(5) < 2
	return c
}

// remedy returns the action that a record needs to be of use, or "". Without it most requests would be refused.
func (rec *record) remedy() string {
	switch s := rec.known; {
	case s.id == 0:
		return create
	case rec.kind == "User" && s.keys[0].id+s.keys[1].id == 0:
		return createKey
	case s.disabled:
		return update
	case s.policy == 0 && !s.attached && !s.member:
		return putInline
	}
	return ""
}

// drawKey returns a key of a user, more often one that it still has.
func (rec *record) drawKey(rng *rand.Rand) int {
	held := rec.known.keys[rng.IntN(2)].id
	return cmp.Or(held, rec.keys[recent(rng, len(rec.keys))])
}

// admits reports whether a record can take another change. Changes slow down while they fail, so that a long outage leaves room for one
// that settles the others.
func (rec *record) admits(now time.Duration) bool {
	const few = 4
	n := len(rec.unsettled)
	return n < few || n < maxUnsettled && now-rec.unsettled[n-1].start >= time.Duration(n-few+1)*patience
}

// administer sends changes, some of which race for one record.
func (w *Workload) administer(ctx, playing context.Context) {
	var sent sync.WaitGroup
	defer sent.Wait()
	rec := w.records[0]
	for id := 100; playing.Err() == nil; id++ {
		rng := w.world.Stream(fmt.Sprint("change ", id))
		if rng.IntN(4) > 0 {
			time.Sleep(time.Duration(rng.ExpFloat64() * float64(1000*time.Millisecond)))
			rec = w.records[rng.IntN(len(w.records))]
		}
		w.mu.Lock()
		c := drawChange(rng, rec, rec.actions[rng.IntN(len(rec.actions))], id)
		if action := rec.remedy(); action != "" && rng.IntN(4) > 0 {
			c = drawChange(rng, rec, action, id)
			c.disable = false
		}
		if rec.admits(w.world.Now()) && w.world.Part(fmt.Sprint("change ", id)) {
			c.start, rec.unsettled = w.world.Now(), append(rec.unsettled, c)
			sent.Go(func() { w.send(ctx, c) })
		}
		w.mu.Unlock()
	}
}

// send performs a change as the account's owner.
func (w *Workload) send(ctx context.Context, c *change) {
	rec, params := c.record, []string{c.record.kind + "Name", c.record.name, "PolicyDocument", c.policy.document()}
	w.mu.Lock()
	rec.changes = append(rec.changes, c)
	switch status := map[bool]string{true: iamapi.Inactive, false: iamapi.Active}[c.disable]; c.action {
	case create:
		params = append(params, "AssumeRolePolicyDocument",
			`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"arn:aws:iam::test:root"}}]}`)
	case remove:
		params = append(params, "Force", "true")
	case update:
		params = append(params, "Status", status)
	case putInline, deleteInline:
		params = append(params, "PolicyName", "inline")
	case attach, detach, newVersion:
		params = append(params, "PolicyArn", managedARN, "SetAsDefault", "true")
	case join, leave:
		params = append(params, "GroupName", groupName)
	case rename: // to the same name, so that it writes the index of groups and the model need not follow it
		params = append(params, "NewGroupName", groupName)
	case createKey:
		k := accessKey(c.id)
		params = append(params, "AccessKeyId", k.AccessKeyID, "SecretAccessKey", k.SecretAccessKey)
		rec.keys = append(rec.keys, c.id)
		w.secrets.add(secret{text: k.SecretAccessKey})
	case updateKey, deleteKey:
		params = append(params, "AccessKeyId", accessKey(c.key).AccessKeyID, "Status", status)
	}
	c.start = w.world.Now()
	w.mu.Unlock()
	owner := iamapi.Credentials{AccessKeyID: cluster.AuthUser, SecretAccessKey: cluster.AuthKey}
	result := w.call(ctx, &c.exchange, owner, strings.Replace(c.action, "*", rec.kind, 1), params...)
	w.finish(&c.exchange, c, func() {
		rec.unsettled = slices.DeleteFunc(rec.unsettled, func(p *change) bool { return p.end > 0 && c.settles(p) })
		if c.status == http.StatusOK || c.code == "EntityAlreadyExists" {
			rec.known, _ = rec.known.apply(c)
		}
		if result != nil && result.Role != nil {
			w.roleIDs[result.Role.RoleID] = c.id
		}
	})
}

// call sends a request to IAM or STS. It returns nil unless that succeeds.
func (w *Workload) call(ctx context.Context, x *exchange, keys iamapi.Credentials, action string, params ...string) *iamapi.Result {
	k := w.site.Owner
	client := iamclient.Client{Endpoint: k.BaseURL, HTTP: k.HTTP, Clock: w.site.Clock, Credentials: keys}
	result, err := client.Call(ctx, action, params...)
	if e, ok := errors.AsType[*iamapi.Error](err); ok {
		x.status, x.code = e.Status, e.Code
	} else if err == nil {
		x.status = http.StatusOK
	}
	return result
}

// finish records the end of an operation, and calls learn under the lock.
func (w *Workload) finish(x *exchange, op fmt.Stringer, learn func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	x.end = w.world.Now()
	w.lines = append(w.lines, op.String())
	w.report.Requests++
	learn()
}

// work sends the requests of one user. Some come together, so that one meets another's read of a record. The user sometimes rests
// for longer than a proxy may cache.
func (w *Workload) work(ctx, playing context.Context, user *record) {
	var sent sync.WaitGroup
	defer sent.Wait()
	var derived []credential
	rng := w.world.Stream(user.name)
	for playing.Err() == nil {
		w.mu.Lock()
		q := request{object: rng.IntN(objects),
			credential: credential{user: user, key: user.drawKey(rng)},
			action:     []string{getObject, getObject, login, login, assumeRole, getSessionToken}[rng.IntN(6)]}
		if n := len(derived); n > 0 && rng.IntN(2) == 0 {
			q.credential, q.action = derived[[]int{rng.IntN(n), recent(rng, n)}[rng.IntN(2)]], getObject
			if q.token == "" && rng.IntN(6) == 0 {
				q.action = login
			}
		} else if q.action == assumeRole {
			q.role = w.records[users+rng.IntN(roles)]
		}
		w.mu.Unlock()
		limit := drawGrant(rng) * grant(rng.IntN(2))
		for range []int{1, 1, 1, 3}[rng.IntN(4)] {
			sent.Go(func() { w.ask(ctx, q, limit, &derived) })
		}
		pause := 600 * time.Millisecond
		if rng.IntN(50) == 0 {
			pause = 15 * time.Second
		}
		_ = host.Sleep(playing, time.Duration(rng.ExpFloat64()*float64(pause))) // the loop notices the end
	}
}

// ask performs a request, and adds the session or token that it obtains to derived. A new session gets the policy limit.
func (w *Workload) ask(ctx context.Context, q request, limit grant, derived *[]credential) {
	keys, next := accessKey(q.key), q.credential
	if q.session != nil {
		keys = *q.session
	}
	next.issued = cmp.Or(next.issued, &q.exchange)
	var result *iamapi.Result
	switch q.start = w.world.Now(); q.action {
	case assumeRole:
		result = w.call(ctx, &q.exchange, keys, q.action, "Policy", limit.document(), "RoleArn", "arn:aws:iam::test:role/"+q.role.name)
	case getSessionToken:
		result = w.call(ctx, &q.exchange, keys, q.action, "Policy", limit.document())
	default:
		next.token = w.get(ctx, &q, keys)
	}
	w.finish(&q.exchange, &q, func() {
		w.requests = append(w.requests, &q)
		if result != nil {
			next.session, next.limit = result.Credentials, limit
			w.secrets.add(secret{text: next.session.SecretAccessKey})
			w.secrets.add(secret{text: next.session.SessionToken})
			if role := result.AssumedRoleUser; role != nil {
				next.roleID = w.roleIDs[strings.Split(role.AssumedRoleID, ":")[0]]
			}
		} else if next.token != "" {
			w.secrets.add(secret{text: next.token})
		} else {
			return
		}
		if next.role == nil || next.roleID != 0 { // the ID of a role is unknown if its creation was not acknowledged
			*derived = append(*derived, next)
		}
	})
}

// get reads an object with either API, or logs in and returns the token.
func (w *Workload) get(ctx context.Context, q *request, keys iamapi.Credentials) (token string) {
	k, path, h := w.site.Owner, fmt.Sprint("/bucket/", q.object), http.Header{}
	if q.token != "" {
		path, h["X-Auth-Token"] = k.Account+path, []string{q.token}
	} else if keys.SessionToken != "" {
		h.Set("X-Amz-Security-Token", keys.SessionToken)
	}
	if q.action == login {
		path, h["X-Auth-User"], h["X-Auth-Key"] = "/auth/v1.0", []string{keys.AccessKeyID}, []string{keys.SecretAccessKey}
	}
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, k.BaseURL+path, nil) // the URL is valid
	if req.Header = h; q.action == getObject && q.token == "" {
		s3.Sign(req, &target.User{Name: keys.AccessKeyID, Key: keys.SecretAccessKey}, w.site.Clock.Now())
	}
	resp, err := k.HTTP.Do(req)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body) // the status is the decision
	q.status = resp.StatusCode
	return resp.Header.Get("X-Auth-Token")
}
