// Package s3token is the s3token filter. It authenticates S3 requests that are signed with
// Keystone's EC2 credentials, and describes the user to keystoneauth in the headers of package
// identity.
//
// Keystone verifies the first signature of an access key. The filter then reads the key's secret,
// if its service user may, and verifies further signatures itself for secret_cache_duration.
// Secrets stay in the memory of the process: anyone who can reach memcached could read them
// there, or plant an identity.
//
// The access key "key:project" addresses the account of another project, with the identity of key.
//
// # Reading secrets
//
// With Keystone's default policy, the role admin or a system-scoped reader may read secrets
// (identity:ec2_get_credential, and identity:get_credential for forms), and service may not.
//
// The CORS preflight request of a presigned URL is answered from the bucket's rules only if the
// key's secret is cached, or if Keystone accepts the signature without the headers of the actual
// request. Otherwise cors_preflight_allow_origin decides.
//
// # Names in S3 ACLs
//
// A name without IDs, such as a grantee or the owner of a bucket that Python Swift created, matches
// a user only if all of these hold:
//
//   - The user and the user's project are in the domain of the account's project. For a user of
//     another project, the account must have X-Account-Project-Domain-Id.
//   - The project's name does not have the form of an ID, which is 32 hexadecimal digits.
//   - For a user of another project, neither name contains a colon.
package s3token

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"apus/impl/client/keystone"
	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/authtoken/identity"
	"apus/impl/s3/iamapi"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	defaultCacheSeconds = 60
	maxTimeout          = time.Minute
	// maxAccessKey is many times the length of the keys that Keystone generates.
	maxAccessKey = 512
)

type filter struct {
	verifier      *verifier
	prefix        string
	delayDecision bool // another auth filter may accept a signature that Keystone has not
	beforeIAM     bool
	next          web.Handler
}

var _ middleware.Constructor = New

// New constructs the filter from its options.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	if !slices.Contains(env.After, "keystoneauth") {
		return nil, errors.New("no keystoneauth follows s3token in the pipeline, so nothing would authorize its users; add keystoneauth after it")
	}
	cfg := readConfig(opts)
	client, err := keystone.New(env.Host, cfg)
	if err != nil {
		return nil, err
	}
	env.Lifecycle.OnStop(client.Close)
	lifetime := time.Duration(opts.Int("secret_cache_duration", defaultCacheSeconds, 0, 1e9)) * time.Second
	switch method := cfg.Credentials.Method; {
	case method == "":
		lifetime = 0
		env.Host.Log.Warn("s3token has no service user, so current versions of Keystone will refuse all signatures; set auth_type and its options")
	case method == keystone.MethodApplicationCredential && lifetime > 0:
		env.Host.Log.Warn("s3token logs in with an application credential, to which current versions of Keystone refuse the secret keys of other projects, " +
			"so Keystone will verify every request and signed aws-chunked uploads will fail; use auth_type = password")
	}
	f := filter{
		verifier: newVerifier(client, cfg.Timeout, lifetime, env.Host.Log),
		prefix:   opts.String("reseller_prefix", "AUTH"), beforeIAM: slices.Contains(env.After, "iam"),
	}
	f.delayDecision = opts.Bool("delay_auth_decision", false) || f.beforeIAM
	if f.prefix != "" && !strings.HasSuffix(f.prefix, "_") {
		f.prefix += "_"
	}
	return func(next web.Handler) web.Handler {
		one := f
		one.next = next
		return &one
	}, nil
}

func readConfig(opts *config.Section) keystone.Config {
	cfg := keystone.ReadConfig(opts, "")
	if cfg.IdentityURL = opts.String("auth_uri", ""); !keystone.ValidURL(cfg.IdentityURL) {
		opts.Fail("auth_uri", "must be Keystone's URL without credentials or query, such as https://keystone.example.com:5000/v3")
	}
	if cfg.Timeout = opts.Seconds("http_timeout", keystone.DefaultTimeout); cfg.Timeout <= 0 || cfg.Timeout > maxTimeout {
		opts.Fail("http_timeout", "must be more than 0 and at most 60 seconds")
	}
	if files := &cfg.TLS; files.CA == "" && files.Key == "" { // Swift's s3token takes a lone certfile for the CA bundle
		files.CA, files.Cert = files.Cert, ""
	}
	return cfg
}

// Serve authenticates the sub-requests of s3api, and passes on all other requests.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	p := req.Proof
	if p == nil {
		return f.next.Serve(ctx, req)
	}
	p.Once.Do(func() {
		if p.Account == "" && !(f.beforeIAM && iamapi.IsGenerated(p.AccessKey)) { // otherwise another auth filter knows the user
			f.authenticate(ctx, p)
		}
	})
	if swift.Is(p.Err, swift.Unavailable) {
		req.Meta.Failures.Add(web.KeystoneDown)
	}
	identity.Strip(req.Header)
	switch user, ok := p.State.(*user); {
	case ok:
		user.headers.Apply(req.Header)
		req.ResolveAccount()
	case p.Err == nil || f.delayDecision:
	case swift.Is(p.Err, swift.Unavailable):
		return web.NewResponse(http.StatusServiceUnavailable)
	default:
		return web.Unauthorized(web.Realm(req.Path))
	}
	return f.next.Serve(ctx, req)
}

// authenticate verifies the signature and records the result in p.
func (f *filter) authenticate(ctx context.Context, p *web.Proof) {
	accessKey, project, ok := splitAccessKey(p.AccessKey)
	if !ok || p.Signature == "" {
		p.Err = errRejected
		return
	}
	r := f.verifier.verify(ctx, accessKey, p)
	if p.Err = r.err; r.user == nil {
		return
	}
	p.State, p.Project, p.Account = r.user, r.user.project, f.prefix+cmp.Or(project, r.user.project)
	if own := f.prefix + r.user.project; own != p.Account {
		p.HomeAccount = own
	}
}

// splitAccessKey splits "key" or "key:project". ok is false if the text could not stand for an
// account in a path.
func splitAccessKey(text string) (accessKey, project string, ok bool) {
	accessKey, project, _ = strings.Cut(text, ":")
	ok = accessKey != "" && len(text) <= maxAccessKey && utf8.ValidString(text) && !strings.ContainsAny(text, "/\x00") &&
		!strings.Contains(project, ":") && !strings.HasPrefix(project, ".")
	return accessKey, project, ok
}
