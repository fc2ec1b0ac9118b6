package apply_test

import (
	"errors"
	"io"
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
)

func TestRulesNeedTargets(t *testing.T) {
	t.Parallel()
	w := start(t, aio.Config{})
	w.env["STORE"] = "s3+http://key:secret@127.0.0.1:9"
	const (
		hook  = "url: 'http://127.0.0.1:9'"
		store = "url: {env: STORE}"
	)
	events := func(target string) string {
		return "notifications: {target: '" + target + "', events: 's3:ObjectCreated:*'}"
	}
	const replication = "replication: {target: t, bucket: copy}"
	for _, c := range []struct{ name, target, rule, want string }{
		{"events", "t: {" + hook + "}", events("t"), ""},
		{"replication", "t: {" + store + "}", replication, ""},
		{"another case", "T: {" + hook + "}", events("t"), ""},
		{"all accounts", "t: {" + hook + ", accounts: '*'}", events("t"), ""},
		{"one of two accounts", "t: {" + hook + ", accounts: [other, test]}", events("t"), ""},
		{"MinIO's ID and type", "t-webhook: {" + hook + "}", events("arn:minio:sqs::t:webhook"), ""},
		{"MinIO's ID", "t: {" + hook + "}", events("arn:minio:sqs::t:webhook"), ""},
		{"neither of MinIO's names", "u: {" + hook + "}", events("arn:minio:sqs::t:webhook"), `"t" for events`},
		{"another account", "t: {" + hook + ", accounts: other}", events("t"), `"t" for events`},
		{"events to a store", "t: {" + store + "}", events("t"), `"t" for events`},
		{"replication to a webhook", "t: {" + hook + "}", replication, `"t" for replication`},
		{"no such store", "u: {" + store + "}", replication, `"t" for replication`},
	} {
		_, err := w.planFile(save(t, "targets: {"+c.target+"}\nbuckets: {data: {"+c.rule+"}}"), false)
		if c.want == "" {
			assert.NoError(t, err, c.name)
			continue
		}
		assert.ErrorContains(t, err, ":2: the account test has no target "+c.want+"; add it to the section targets", c.name)
	}

	w.apply("users: {u: {buckets: {data: read-write}, keys: {key: {secret: {env: SECRET}}}}}")
	_, err := w.as("key", "first-secret").planFile(save(t, "buckets: {data: {"+events("t")+"}}"), false)
	assert.NoError(t, err, "a user who cannot list the targets cannot check them")
}

// failingAction returns a client whose requests for one action of IAM fail.
func (w world) failingAction(action string) world {
	return w.through(func(r *http.Request) error {
		if r.Method != http.MethodPost {
			return nil
		}
		body, _ := r.GetBody() // it is in memory
		text, _ := io.ReadAll(body)
		if form, _ := url.ParseQuery(string(text)); form.Get("Action") == action {
			return errors.New("injected")
		}
		return nil
	})
}

func TestReadsPolicies(t *testing.T) {
	t.Parallel()
	w := start(t, aio.Config{})
	const (
		withPolicy    = "policies: {p: {path: /a/, description: text, tags: {a: b}, document: " + allowAll + "}}"
		withoutPolicy = "policies: {}"
	)
	w.apply(withPolicy)
	for _, c := range []struct {
		file, failing string
		fails         bool
	}{
		{withPolicy, "ListPolicies", true},
		{withPolicy, "GetPolicyVersion", true},
		{withPolicy, "ListPolicyTags", true},
		{withoutPolicy, "ListPolicies", true},
		{withoutPolicy, "GetPolicyVersion", false}, // only the file's policies are read in detail
		{withoutPolicy, "ListPolicyTags", false},
	} {
		plan, err := w.failingAction(c.failing).planFile(save(t, c.file), false)
		if c.fails {
			assert.ErrorContains(t, err, "injected", "%+v", c)
			continue
		}
		require.NoError(t, err, "%+v", c)
		assert.Equal(t, []string{"policy p"}, plan.Unlisted)
	}
}
