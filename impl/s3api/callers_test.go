package s3api

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	asserts "apus/impl/assert"
	"apus/impl/config"
	"apus/impl/config/realms"
	"apus/impl/host"
	"apus/impl/host/memory"
	"apus/impl/iam"
	"apus/impl/middleware"
	"apus/impl/middleware/containersync"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/symlink"
	"apus/impl/middleware/tempurl"
	"apus/impl/middleware/versionedwrites"
	"apus/impl/policy"
	"apus/impl/s3/accesspolicy"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// The tables in this file record how the Swift API decides about each kind of caller in each kind of pipeline.
// Each column is one request:
//
//	acl      HEAD in a bucket whose ACLs name the guest
//	private  HEAD in a bucket without ACLs and without a policy
//	allows   HEAD in a bucket without ACLs, whose policy allows everyone to read
//	denies   HEAD in a public bucket whose policy denies everyone to read
//	closed   HEAD in a public bucket whose policy denies something else
//	locked   PUT in a bucket with Object Lock, whose ACLs name the guest
//	link     PUT of a symlink in the first bucket; "foreign" means that it is stored as a foreign link
//	tags     PUT with tags in the first bucket; "marked" means that the bucket gets mutableMetaSysmeta

// decisions holds the expected row for each caller.
type decisions map[string]string

func TestDecisionsForEachCaller(t *testing.T) {
	for _, pipeline := range []string{
		"tempurl container_sync s3api tempauth iam",
		"s3api tempurl container_sync tempauth iam",
	} {
		checkDecisions(t, pipeline, decisions{
			//                 acl private allows denies closed locked link    tags
			"owner":          "200 200     200    403    200    403    201     marked",
			"ACL user":       "200 403     200    403    200    403    foreign marked",
			"IAM admin":      "200 200     200    403    200    403    201     marked",
			"IAM user":       "403 200     200    403    200    403    foreign marked",
			"anonymous":      "401 401     200    403    200    401    401     401",
			"TempURL":        "200 200     200    403    403    403    400     marked",
			"owner override": "200 200     200    403    403    403    201     marked",
			"container sync": "200 200     200    200    200    403    foreign marked",
			"pre-authorized": "200 200     200    200    200    201    201     201",
		})
	}
}

func TestDecisionsWithoutPoliciesInSwiftAPI(t *testing.T) {
	checkDecisions(t, "s3api_without_allows tempauth iam", decisions{
		//            acl private allows denies closed locked link    tags
		"owner":     "200 200     200    403    200    403    201     marked",
		"ACL user":  "200 403     403    403    403    403    foreign marked",
		"IAM user":  "403 200     200    403    200    403    foreign marked",
		"anonymous": "401 401     401    403    403    401    401     401",
	})
}

func TestDecisionsWithoutIAM(t *testing.T) {
	checkDecisions(t, "tempurl container_sync s3api tempauth", decisions{
		//            acl private allows denies closed locked link    tags
		"owner":     "200 200     200    403    200    403    201     marked",
		"ACL user":  "200 403     200    403    200    403    foreign marked",
		"IAM admin": "401 401     401    401    401    401    401     401",
		"IAM user":  "401 401     401    401    401    401    401     401",
		"anonymous": "401 401     200    403    200    401    401     401",
	})
}

// Without s3api, only IAM users are subject to policies. The other callers are treated as in Swift.
func TestDecisionsWithoutS3API(t *testing.T) {
	checkDecisions(t, "tempurl container_sync tempauth iam", decisions{
		//                 acl private allows denies closed locked link tags
		"owner":          "200 200     200    200    200    201    201  201",
		"ACL user":       "200 403     403    200    200    201    201  201",
		"IAM admin":      "200 200     200    403    200    403    201  201",
		"IAM user":       "403 200     200    403    200    403    201  201",
		"anonymous":      "401 401     401    200    200    401    401  401",
		"TempURL":        "200 200     200    200    200    201    400  201",
		"container sync": "200 200     200    200    200    201    201  201",
		"pre-authorized": "200 200     200    200    200    201    201  201",
	})
}

// s3api does not learn the sender from an auth filter that precedes it. An Allow then opens nothing, and any Deny
// closes the bucket to all but the owner.
func TestDecisionsOfAuthFilterBeforeS3API(t *testing.T) {
	for _, auth := range []string{"tempauth", "third_party"} {
		checkDecisions(t, "tempurl container_sync "+auth+" s3api", decisions{
			//                 acl private allows denies closed locked link    tags
			"owner":          "200 200     200    403    200    403    201     marked",
			"ACL user":       "200 403     403    403    403    403    foreign marked",
			"anonymous":      "401 401     401    403    403    401    401     401",
			"TempURL":        "200 200     200    403    403    403    400     marked",
			"container sync": "200 200     200    200    200    403    foreign marked",
			"pre-authorized": "200 200     200    200    200    201    201     201",
		})
	}
}

// An auth filter that follows s3api may assign Authorize instead of calling Decide. Policies and Object Lock bind its
// callers all the same, as if the filter preceded s3api.
func TestDecisionsOfAuthFilterThatOnlySetsAuthorize(t *testing.T) {
	checkDecisions(t, "tempurl container_sync s3api third_party", decisions{
		//                 acl private allows denies closed locked link    tags
		"owner":          "200 200     200    403    200    403    201     marked",
		"ACL user":       "200 403     403    403    403    403    foreign marked",
		"anonymous":      "401 401     401    403    403    401    401     401",
		"TempURL":        "200 200     200    403    403    403    400     marked",
		"container sync": "200 200     200    200    200    403    foreign marked",
	})
}

// If the settings of a bucket are unknown, no caller who is subject to policies gets through.
func TestDecisionsWhileBucketsAreUnavailable(t *testing.T) {
	for pipeline, names := range map[string][]string{
		"s3api tempauth iam": {"owner", "ACL user", "IAM admin", "IAM user", "anonymous", "owner override"},
		"tempauth iam":       {"IAM admin", "IAM user"},
		"third_party s3api":  {"owner", "ACL user", "anonymous"},
	} {
		w := newCallerWorld(t, pipeline)
		w.Fail = func(req *web.Request) int {
			if swiftPath(req).IsContainer() {
				return http.StatusServiceUnavailable
			}
			return 0
		}
		for _, caller := range names {
			assert.Equal(t, "503", w.statusFor(caller, "HEAD", "closed/o"), "%s: %s", pipeline, caller)
		}
	}
}

// A filter makes sub-requests for a client who has been allowed to read closed/o.
func TestDecisionsForSubrequests(t *testing.T) {
	defer asserts.Handle(func(*asserts.Failure) {})() // leaving the permit is a bug, so it also fails an assertion
	kinds := map[string]func(r *web.Request, method, path, source string) *web.Request{
		"Sub": (*web.Request).Sub, "Permitted": (*web.Request).Permitted, "PreAuthorized": (*web.Request).PreAuthorized,
	}
	for _, tt := range []struct{ caller, kind, want string }{
		{"owner", "Sub", "200 200 403"},
		{"ACL user", "Sub", "200 403 403"},
		{"IAM user", "Sub", "200 200 403"},
		{"anonymous", "Sub", "200 401 403"},
		{"owner", "Permitted", "200 403 403"},
		{"ACL user", "Permitted", "200 403 403"},
		{"IAM user", "Permitted", "200 403 403"},
		{"anonymous", "Permitted", "200 403 403"},
		{"pre-authorized", "Permitted", "200 200 200"},
		{"anonymous", "PreAuthorized", "200 200 200"},
	} {
		t.Run(tt.caller+"/"+tt.kind, func(t *testing.T) {
			w := newCallerWorld(t, "s3api tempauth iam")
			client := filtertest.Request("HEAD", "/v1/a/closed/o")
			callers[tt.caller](client)
			require.Equal(t, 200, filtertest.Do(w.h, client).Status)
			client.ACL = publicACL
			require.Nil(t, client.CheckAccess(t.Context()))

			var got []string
			for _, bucket := range []string{"closed", "private", "denies"} {
				sub := kinds[tt.kind](client, "HEAD", "/v1/a/"+bucket+"/o", "TEST")
				got = append(got, strconv.Itoa(filtertest.Do(web.HandlerFunc(w.proxyApp), sub).Status))
			}
			assert.Equal(t, tt.want, strings.Join(got, " "), "closed, private and denies")
		})
	}
}

const (
	publicACL = "test:guest,.r:*"
	sharedKey = "key" // of TempURLs, of container sync and of its realm
)

// callers give a request the credentials of each kind of caller.
var callers = map[string]func(*web.Request){
	"owner":     func(req *web.Request) { req.Proof = &web.Proof{AccessKey: "test:tester"} },
	"ACL user":  func(req *web.Request) { req.Proof = &web.Proof{AccessKey: "test:guest"} },
	"anonymous": func(*web.Request) {},
	"IAM admin": asIAMUser(`{"Effect":"Allow","Action":"*","Resource":"*"}`),
	"IAM user": asIAMUser(`{"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::private/*"},
		{"Effect":"Allow","Action":"s3:Put*","Resource":["arn:aws:s3:::acl/*","arn:aws:s3:::locked/*"]}`),
	"TempURL": func(req *web.Request) {
		const expires = "2000000000"
		mac := hmac.New(sha256.New, []byte(sharedKey))
		mac.Write([]byte(req.Method + "\n" + expires + "\n" + req.Path))
		req.RawQuery = fmt.Sprintf("temp_url_expires=%s&temp_url_sig=%x", expires, mac.Sum(nil))
	},
	"owner override": func(req *web.Request) { // an earlier filter decides as tempurl does, but acts as the owner
		req.Authorize, req.AuthorizeOverride, req.Owner = web.Allow, true, true
	},
	"container sync": func(req *web.Request) {
		signature := realms.Sign(req.Method, req.Path, "0", "nonce", sharedKey, sharedKey)
		req.Header.Set("X-Container-Sync-Auth", "US nonce "+signature)
	},
	"pre-authorized": func(req *web.Request) { req.AuthorizeOverride, req.Owner = true, true },
}

// asIAMUser returns a caller whose signature the iam filter has verified, and whose policy has the given statements.
func asIAMUser(statements string) func(*web.Request) {
	rules, err := accesspolicy.ParseIdentity([]byte(`{"Version":"2012-10-17","Statement":[`+statements+`]}`), "the policy")
	if err != nil {
		panic(err)
	}
	rights := &accesspolicy.Rights{Policies: []*accesspolicy.Policy{rules}}
	principal := accesspolicy.Principal{Key: "ci", ID: "AIDACI", Names: []string{"arn:aws:iam::a:user/ci"}}
	return func(req *web.Request) {
		caller := &iam.Caller{Account: "a", Principal: principal, Rights: rights, Owner: rights.AllowEverything()}
		req.Proof = &web.Proof{AccessKey: "AKIACI", Account: "a", Identity: caller}
	}
}

// thirdPartyAuth is an auth filter that knows nothing about policies. It only sets Authorize.
func thirdPartyAuth(*middleware.Env, *config.Section) (web.Filter, error) {
	authorize := func(_ context.Context, req *web.Request) *web.Response {
		admitted := strings.Split(req.ACL, ",")
		switch {
		case req.Proof != nil && req.Proof.AccessKey == "test:tester":
			req.Owner = true
			return nil
		case slices.Contains(admitted, ".r:*"):
			return nil
		case req.Proof == nil:
			return web.NewResponse(http.StatusUnauthorized)
		case slices.Contains(admitted, req.Proof.AccessKey):
			return nil
		}
		return web.NewResponse(http.StatusForbidden)
	}
	return func(next web.Handler) web.Handler {
		return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			if !req.AuthorizeOverride {
				req.Authorize = authorize
			}
			return next.Serve(ctx, req)
		})
	}, nil
}

// checkDecisions sends the request of each column for each caller.
func checkDecisions(t *testing.T, pipeline string, want decisions) {
	for caller, row := range want {
		t.Run(pipeline+"/"+caller, func(t *testing.T) {
			w := newCallerWorld(t, pipeline)
			var got []string
			for _, bucket := range []string{"acl", "private", "allows", "denies", "closed"} {
				got = append(got, w.statusFor(caller, "HEAD", bucket+"/o"))
			}
			got = append(got, w.statusFor(caller, "PUT", "locked/new"))

			link := w.statusFor(caller, "PUT", "acl/link", "X-Symlink-Target", "private/o")
			if stored, _ := w.Object("acl/link"); stored.Header.Get(web.ForeignLinkHeader) != "" {
				link = "foreign"
			}
			tags := w.statusFor(caller, "PUT", "acl/tagged", objectlock.TagsPrefix, "a=b")
			if w.Container("acl").Get(mutableMetaSysmeta) != "" {
				tags = "marked"
			}
			assert.Equal(t, strings.Join(strings.Fields(row), " "), strings.Join(append(got, link, tags), " "))
		})
	}
}

// statusFor returns the status of a caller's request to the Swift API.
func (w *world) statusFor(caller, method, path string, header ...string) string {
	req := filtertest.Request(method, "/v1/a/"+path, append(header, "Content-Length", "0")...)
	callers[caller](req)
	return strconv.Itoa(filtertest.Do(w.h, req).Status)
}

// newCallerWorld returns a world with the buckets of the columns, and a pipeline that begins with the named filters.
func newCallerWorld(t *testing.T, pipeline string) *world {
	const conf = users + "s3_acl = yes\npolicies_in_swift_api = yes\n"
	w := newWorldWithAuth(t, conf, anySignature)
	for bucket, acl := range map[string]string{
		"acl": "test:guest", "private": "", "allows": "", "denies": publicACL, "closed": publicACL, "locked": "test:guest",
	} {
		w.ok("PUT", "/"+bucket, "", "X-Amz-Bucket-Object-Lock-Enabled", strconv.FormatBool(bucket == "locked"))
		w.Serve(t.Context(), filtertest.Request("PUT", "/v1/a/"+bucket+"/o")).Discard()
		w.Set(bucket, "X-Container-Read", acl, "X-Container-Write", strings.TrimSuffix(acl, ",.r:*"))
		w.Set(bucket, "X-Container-Meta-Temp-Url-Key", sharedKey, "X-Container-Sync-Key", sharedKey)
	}
	putPolicy := func(bucket, effect, key string) {
		const text = `{"Statement":{"Effect":%q,"Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::%s/%s"}}`
		w.ok("PUT", "/"+bucket+"?policy", fmt.Sprintf(text, effect, bucket, key))
	}
	putPolicy("allows", "Allow", "*")
	putPolicy("denies", "Deny", "*")
	putPolicy("closed", "Deny", "other")
	w.startPipeline(conf, strings.Fields(pipeline+" versioned_writes symlink"))
	return w
}

// startPipeline replaces the pipeline with the named filters, outermost first.
func (w *world) startPipeline(conf string, names []string) {
	filters := map[string]namedFilter{
		"container_sync": {"other", containersync.New}, "iam": {"other", iam.New}, "s3api": {"s3api", New},
		"symlink": {"other", symlink.New}, "tempauth": {"auth", anySignature}, "tempurl": {"other", tempurl.New},
		"third_party": {"other", thirdPartyAuth}, "versioned_writes": {"other", versionedwrites.New},
		"s3api_without_allows": {"without_allows", New},
	}
	secret := base64.StdEncoding.EncodeToString(make([]byte, 32))
	conf += "[filter:without_allows]\ns3_acl = yes\npolicies_in_swift_api = no\n"
	conf += "[filter:other]\nswift_dir = /\nallow_object_versioning = true\nsecrets = " + secret
	file, err := config.Parse(conf, "test.conf")
	require.NoError(w.t, err)
	machine := &host.Host{Clock: w.clock, FS: memory.New(1<<20, w.clock), Log: slog.New(slog.DiscardHandler)}
	require.NoError(w.t, host.ReplaceFile(machine.FS, "/container-sync-realms.conf", []byte("[US]\nkey = "+sharedKey)))

	cluster := &config.Swift{Limits: swift.DefaultLimits(), Policies: policy.Default()}
	capabilities := middleware.NewCapabilities()
	w.h = web.HandlerFunc(w.cluster)
	for i, name := range slices.Backward(names) {
		env := &middleware.Env{Host: machine, Swift: cluster, Info: capabilities, Before: names[:i], After: names[i+1:]}
		filter, err := filters[name].build(env, file.Section("filter:"+filters[name].section))
		require.NoError(w.t, err, name)
		w.h = filter(w.h)
	}
}

// proxyApp is the cluster, together with the proxy app's check of the permit.
func (w *world) proxyApp(ctx context.Context, req *web.Request) *web.Response {
	if req.Confined() {
		if denial := req.CheckPermit(); denial != nil {
			return denial
		}
	}
	return w.cluster(ctx, req)
}
