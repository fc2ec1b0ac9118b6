package workload

import (
	"context"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"apus/sim/model"
)

// Role selects a Keystone user by its relation to the account of the workload.
type Role string

// Roles.
const (
	Owner    Role = "owner"    // has an operator role in the account's project
	Reader   Role = "reader"   // has a project reader role there
	Guest    Role = "guest"    // has a role there that gives no rights
	Stranger Role = "stranger" // has an operator role in another project
	Service  Role = "service"  // has the service role in another project
)

// Identity issues and revokes credentials. It works during outages too, as if clients had
// obtained their credentials earlier.
type Identity interface {
	Account() string
	// IssueToken returns a token that expires lifetime after the start of the current second.
	IssueToken(r Role, lifetime time.Duration) string
	Revoke(token string)
	// IssueKey creates an S3 access key of the Owner.
	IssueKey() (sign func(req *http.Request, now time.Time), remove func())
	// Forge adds the headers with which authtoken would describe the Owner.
	Forge(h http.Header)
}

// Access is the action of a step of kind [model.AccessProbe].
type Access string

// Actions. A client holds one token and one S3 access key, and keeps using them after they have
// expired or been revoked.
const (
	NewToken    Access = "new-token" // with the step's Role and Lifetime
	UseToken    Access = "use-token"
	RevokeToken Access = "revoke-token"
	// UseOldTokens makes a request with each of the tokens that the client has replaced last.
	UseOldTokens Access = "use-old-tokens"
	// WriteWithToken attempts a PUT, unless the token is the Owner's.
	WriteWithToken Access = "write-with-token"
	UnknownToken   Access = "unknown-token"
	NoToken        Access = "no-token"
	NewKey         Access = "new-key"
	UseKey         Access = "use-key"
	DeleteKey      Access = "delete-key"
)

// longLifetime is longer than any run.
const longLifetime = 24 * time.Hour

// maxOldTokens is the number of replaced tokens that a client keeps.
const maxOldTokens = 6

// AddProbes adds clients that test access to the first container of a script.
func (s *Script) AddProbes(rng *rand.Rand, cfg Config) {
	a := &generator{cfg: cfg, rng: rng}
	for _, next := range []func() []Step{a.probes, a.probes, a.session} {
		var steps []Step
		for len(steps) < cfg.Steps/2 {
			steps = append(steps, next()...)
		}
		steps = steps[:cfg.Steps/2]
		for i := range steps {
			st := &steps[i]
			st.N, st.Kind, st.Container, st.Forged = i, model.AccessProbe, s.Setup[0].Container, a.withProb(0.3)
			if st.Access == UseToken && a.withProb(0.3) {
				st.Service = oneOf(a, Service, Stranger)
			}
			st.Think = time.Duration(min(rng.ExpFloat64(), 5) * float64(2*cfg.Think))
		}
		s.Clients = append(s.Clients, steps)
	}
}

// probes returns the steps in the life of one credential.
func (a *generator) probes() []Step {
	use := func(action Access, steps ...Step) []Step {
		for range 4 + a.rng.IntN(20) {
			steps = append(steps, Step{Access: action})
		}
		return steps
	}
	switch a.rng.IntN(6) {
	case 0:
		return use(UseToken, Step{Access: NewToken, Role: Owner, Lifetime: time.Duration(1+a.rng.IntN(4)) * time.Second})
	case 1, 2:
		return use(UseToken, Step{Access: NewToken, Role: Owner, Lifetime: longLifetime}, Step{Access: RevokeToken})
	case 3:
		return use(UseKey, Step{Access: NewKey}, Step{Access: UseKey}, Step{Access: DeleteKey})
	}
	return []Step{
		{Access: NewToken, Role: oneOf(a, Reader, Guest, Stranger), Lifetime: longLifetime},
		{Access: WriteWithToken}, {Access: UseToken}, {Access: oneOf(a, UnknownToken, NoToken)},
	}
}

// session returns the steps of a user who logs out after a few requests. Sessions are short, so
// that whenever a fault begins, some token has just been revoked.
func (a *generator) session() []Step {
	steps := []Step{{Access: NewToken, Role: Owner, Lifetime: longLifetime}}
	for range a.rng.IntN(3) {
		steps = append(steps, Step{Access: UseToken})
	}
	return append(steps, Step{Access: RevokeToken}, Step{Access: UseOldTokens})
}

// heldToken is a token with its user and its state.
type heldToken struct {
	role       Role
	token      string
	tokenState model.Credential
}

// credentials are those that a client holds for its probes.
type credentials struct {
	heldToken
	old           []heldToken // newest first
	sign          func(*http.Request, time.Time)
	deleteKey     func()
	keyState      model.Credential
	serviceTokens map[Role]string
}

// changeCredentials obtains or revokes a credential, if the step does that.
func (c *client) changeCredentials(st Step) {
	held, now := &c.held, time.Since(c.w.Start)
	switch {
	case st.Access == NewToken:
		if held.tokenState.Issued {
			held.old = append([]heldToken{held.heldToken}, held.old[:min(len(held.old), maxOldTokens-1)]...)
		}
		held.role, held.token = st.Role, c.w.Identity.IssueToken(st.Role, st.Lifetime)
		expires := c.w.Epoch.Add(now).Truncate(time.Second).Add(st.Lifetime)
		held.tokenState = model.Credential{Issued: true, Expires: expires.Sub(c.w.Epoch), Revoked: model.Forever}
	case st.Access == RevokeToken && held.tokenState.Issued:
		c.w.Identity.Revoke(held.token)
		held.tokenState.Revoked = min(held.tokenState.Revoked, now)
	case st.Access == NewKey:
		held.sign, held.deleteKey = c.w.Identity.IssueKey()
		held.keyState = model.Credential{Issued: true, S3: true, Expires: model.Forever, Revoked: model.Forever}
	case st.Access == DeleteKey && held.keyState.Issued:
		held.deleteKey()
		held.keyState.Revoked = min(held.keyState.Revoked, now)
	}
}

// serviceToken returns the client's token for X-Service-Token, which is valid for the whole run.
func (c *client) serviceToken(r Role) string {
	if c.held.serviceTokens == nil {
		c.held.serviceTokens = map[Role]string{}
	}
	if c.held.serviceTokens[r] == "" {
		c.held.serviceTokens[r] = c.w.Identity.IssueToken(r, longLifetime)
	}
	return c.held.serviceTokens[r]
}

// probe runs a step of kind [model.AccessProbe]. Without Keystone it does nothing.
func (c *client) probe(ctx context.Context, st Step) {
	if c.w.Identity == nil {
		return
	}
	c.changeCredentials(st)
	if st.Access != UseOldTokens {
		c.sendProbe(ctx, st, &c.held.heldToken)
		return
	}
	for i := range c.held.old {
		c.sendProbe(ctx, st, &c.held.old[i])
	}
}

// sendProbe makes and records the request of a step. held is the token to use if it needs one.
func (c *client) sendProbe(ctx context.Context, st Step, held *heldToken) {
	op, method := c.op(st), http.MethodHead
	if st.Access == WriteWithToken && held.role != Owner {
		op.Object, method = "intruder", http.MethodPut
	}
	ex := c.begin(ctx, op, Step{}, method, "")
	c.ops = c.ops[:len(c.ops)-1]
	ex.req.Header.Del("X-Auth-Token")
	p := &model.Probe{Client: c.id, Request: string(st.Access)}
	switch st.Access {
	case NoToken:
	case UnknownToken:
		ex.req.Header.Set("X-Auth-Token", "gAAAAA"+strings.Repeat(c.value(st, 0).String(), 8))
	case NewKey, UseKey, DeleteKey:
		if p.Credential, p.Entitled = c.held.keyState, true; c.held.sign != nil {
			ex.req.Method, ex.req.URL.Path, ex.req.URL.RawPath = http.MethodGet, "/", ""
			c.held.sign(ex.req, c.w.Epoch.Add(time.Since(c.w.Start)))
		}
	default:
		ex.req.Header.Set("X-Auth-Token", held.token)
		p.Request += " of the " + string(held.role)
		if st.Service != "" {
			ex.req.Header.Set("X-Service-Token", c.serviceToken(st.Service))
			p.Request += " with a service token of the " + string(st.Service)
			p.ServiceToken, p.ServiceRole = true, st.Service == Service
			held.tokenState.UsedByService = held.tokenState.UsedByService || p.ServiceRole
		}
		p.Credential, p.Entitled = held.tokenState, held.role == Owner || held.role == Reader && method == http.MethodHead
	}
	if st.Forged {
		c.w.Identity.Forge(ex.req.Header)
		p.Request += " with forged identity headers"
	}
	p.Request += ": " + ex.req.Method + " " + ex.req.URL.EscapedPath()
	if resp := ex.send(); resp != nil {
		ex.finish(resp)
	}
	p.Start, p.End, p.Status, p.TxnID = op.Start, op.End, op.Resp.Status, op.Resp.TxnID
	c.probes = append(c.probes, p)
}
