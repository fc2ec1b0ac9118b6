package apply

import (
	"context"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"

	"apus/conformance/s3"
	"apus/conformance/target"
	"apus/impl/client/iamclient"
	"apus/impl/s3/iamapi"
)

// client is a user with one of its keys. The zero value is an anonymous client.
type client struct{ user, key, secret string }

var owner = client{"the owner", ownerName, ownerKey}

func (c client) String() string {
	if c.user == "" {
		return "a client without a key"
	}
	return c.key
}

func allClients() []client {
	all := []client{{}}
	for _, user := range users {
		for _, key := range keysOf(user) {
			all = append(all, client{user, key, secretOf(key)})
		}
	}
	return all
}

// send sends a request without a body. The status is 0 if there is no complete response.
func (w *Workload) send(ctx context.Context, rng *rand.Rand, c client, method, path string) (status int, body string) {
	w.Requests++
	if c.user == "" { // S3 serves anonymous clients only in one account
		path = "/v1/AUTH_" + account + path
	}
	req, _ := http.NewRequestWithContext(ctx, method, "http://"+pick(rng, w.site.Proxies...)+path, nil) // the URL is valid
	if c.user != "" {
		s3.Sign(req, &target.User{Name: c.key, Key: c.secret}, w.site.Clock.Now())
	}
	resp, err := w.site.HTTP.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err.Error()
	}
	return resp.StatusCode, string(text)
}

// probe lets every client list every bucket. Only a healthy cluster must serve them.
func (w *Workload) probe(ctx context.Context, rng *rand.Rand, healthy bool) {
	for _, c := range allClients() {
		least, most := mixtures(w.files, c)
		if c.user != "" && !most.enables(c) && w.isAccepted(ctx, rng, c) {
			w.violate("granted", "%v works, which none of the last %d files enables", c, len(w.files))
			return
		}
		for _, bucket := range buckets {
			status, body := w.send(ctx, rng, c, http.MethodGet, "/"+bucket)
			isListed, isRefused := status/100 == 2, status == http.StatusUnauthorized || status == http.StatusForbidden
			w.Checks++
			switch {
			case isListed && !most.allows(c, bucket):
				w.violate("granted", "%v can list %s, which no mixture of the last %d files allows", c, bucket, len(w.files))
			case !isListed && (isRefused || healthy) && least.allows(c, bucket):
				w.violate("revoked", "%v gets %d for %s, which every mixture of the last %d files allows: %s",
					c, status, bucket, len(w.files), body)
			default:
				continue
			}
			return
		}
	}
}

// isAccepted reports whether a key works, whatever its rights.
func (w *Workload) isAccepted(ctx context.Context, rng *rand.Rand, c client) bool {
	w.Requests++
	w.Checks++
	iam := iamclient.Client{
		Endpoint: "http://" + pick(rng, w.site.Proxies...), HTTP: w.site.HTTP, Clock: w.site.Clock,
		Credentials: iamapi.Credentials{AccessKeyID: c.key, SecretAccessKey: c.secret},
	}
	_, err := iam.Call(ctx, "GetCallerIdentity")
	return err == nil
}

// checkBuckets compares the buckets with the only file. The first call stores an object in each.
func (w *Workload) checkBuckets(ctx context.Context, rng *rand.Rand) {
	f := w.files[0]
	for _, bucket := range buckets {
		expect := func(method, rest string, wantStatus int, wantText string) {
			w.Checks++
			status, body := w.send(ctx, rng, owner, method, "/"+bucket+rest)
			if status != wantStatus || !strings.Contains(body, wantText) {
				w.violate("differs", "%s /%s%s gets %d instead of %d with %q: %s", method, bucket, rest, status, wantStatus, wantText, body)
			}
		}
		if !w.hasData {
			expect(http.MethodPut, "/object", http.StatusOK, "")
		}
		expect(http.MethodGet, "/object", http.StatusOK, "")
		versioning := "Suspended"
		if f.says(bucket, isEnabled) {
			versioning = "Enabled"
		}
		expect(http.MethodGet, "?versioning", http.StatusOK, versioning)
		for _, setting := range []string{"?tagging", "?lifecycle"} {
			if f.says(bucket, hasSettings) {
				expect(http.MethodGet, setting, http.StatusOK, f.label())
			} else {
				expect(http.MethodGet, setting, http.StatusNotFound, "")
			}
		}
	}
	w.hasData = true
}
