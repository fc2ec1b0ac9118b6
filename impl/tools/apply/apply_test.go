package apply_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/impl/client/s3"
	"apus/impl/host/real"
	"apus/impl/tools/apply"
)

const example = "testdata/store.yaml"

// withDestination gives a client the variables of the example and of its export.
func (w world) withDestination(destination world) world {
	hook, store := "http://127.0.0.1:9/secret-path", strings.Replace(destination.client.Endpoint, "http://", "s3+http://minioadmin:minioadmin@", 1)
	w.env = map[string]string{
		"HOOK_URL": hook, "STORE_URL": store, "BACKUP_SECRET": "backup-secret",
		"APUS_TARGET_HOOK_URL": hook, "APUS_TARGET_HOOK_TOKEN": "hook-token", "APUS_TARGET_OFFSITE_URL": store,
	}
	return w
}

func startDestination(t *testing.T) world {
	destination := start(t, aio.Config{})
	destination.apply("buckets: {copy: {versioning: enabled}}")
	return destination
}

func (w world) bucket(name string) *s3.Bucket {
	keys := aws.Credentials{AccessKeyID: w.client.Credentials.AccessKeyID, SecretAccessKey: w.client.Credentials.SecretAccessKey}
	return (&s3.Store{Endpoint: w.client.Endpoint, Transport: w.client.HTTP.Transport, Clock: real.Clock{}, Credentials: keys}).Bucket(name)
}

func TestExportAppliesToAnEmptyStore(t *testing.T) {
	t.Parallel()
	destination := startDestination(t)
	first, second := start(t, aio.Config{}).withDestination(destination), start(t, aio.Config{Region: "eu-west-1"}).withDestination(destination)
	first.applyFile(example, false)
	assert.Empty(t, first.applyFile(example, true))
	backup := first.as("backup", "backup-secret")
	assert.NoError(t, backup.bucket("backups").Put(t.Context(), "key", nil, strings.NewReader("x"), 1))
	assert.Equal(t, 403, s3.Status(backup.bucket("logs").Put(t.Context(), "2027/key", nil, strings.NewReader("x"), 1)))

	exported := first.export()
	want, err := os.ReadFile("testdata/exported.yaml")
	require.NoError(t, err)
	assert.Equal(t, string(want), exported)
	assert.Empty(t, first.prune(exported))
	assert.True(t, backup.isAccepted(), "a key without a secret in the file keeps its own")
	second.apply(exported)
	assert.Equal(t, exported, second.export())
	assert.False(t, second.as("backup", "backup-secret").isAccepted())
}

func TestExportFoldsNoLines(t *testing.T) {
	t.Parallel()
	w, long := start(t, aio.Config{}), strings.Repeat("word ", 40)+"end"
	w.apply("buckets: {data: {tags: {note: " + long + "}}}")
	assert.Contains(t, w.export(), long)
}

// Whichever request fails, the next run completes the store.
func TestRunsAgainAfterAnyFailure(t *testing.T) {
	t.Parallel()
	want, err := os.ReadFile("testdata/exported.yaml")
	require.NoError(t, err)
	w := start(t, aio.Config{}).withDestination(startDestination(t))
	runs := 0
	for ; ; runs++ {
		var budget atomic.Int64
		budget.Store(1 << 30)
		plan, err := w.through(func(*http.Request) error {
			if budget.Add(-1) < 0 {
				return errors.New("injected")
			}
			return nil
		}).planFile(example, false)
		require.NoError(t, err)
		budget.Store(int64(1 + runs%3)) // one change takes three requests
		if err = plan.Run(t.Context()); err == nil {
			break
		}
		require.Regexp(t, `^testdata/store.yaml:\d+: \w+ .*injected.*apply the file again`, err.Error())
		require.Less(t, runs, 300)
	}
	assert.Greater(t, runs, 10)
	assert.Empty(t, w.applyFile(example, false))
	assert.Equal(t, string(want), w.export())
}

const allowAll = `{Statement: {Effect: Allow, Action: "s3:*", Resource: "*"}}`

func TestChanges(t *testing.T) {
	t.Parallel()
	w := start(t, aio.Config{})
	trust := `trust: {Statement: {Effect: Allow, Action: sts:AssumeRole, Principal: {AWS: "arn:aws:iam::test:user/late"}}}`
	forLate := `policy: {Statement: {Effect: Allow, Principal: {AWS: "arn:aws:iam::test:user/late"}, Action: s3:ListBucket, Resource: "arn:aws:s3:::data"}}`
	for _, step := range []struct {
		prune      bool
		file, want string
	}{
		{false, "{groups: {g: }, policies: {p: {document: " + allowAll + "}}, users: {u: {groups: g, policies: p, tags: {a: b}, keys: {key: {secret: {env: SECRET}}}}}}",
			"+ policy p|+ group g|+ user u|+ user u: groups g|+ user u: policies p|+ user u: keys key"},
		{false, "users: {U: }", ""},
		{false, "users: {u: {policies: read-only, tags: {c: d}}}", "- user u: tags a|~ user u: tags c|+ user u: policies AmazonS3ReadOnlyAccess|- user u: policies p"},
		{false, "users: {u: {keys: {key: {secret: {env: OTHER}, disabled: true}}}}", "~ user u: keys key (secret)"},
		{false, "users: {u: {disabled: true, keys: {key: {secret: {env: OTHER}}}}}", "~ user u: disabled"},
		{false, "users: {u: {keys: {key: {secret: {env: OTHER}, expires: 2999-01-01}, two: {secret: {env: SECRET}}}}}", "~ user u: keys key (expires)|+ user u: keys two"},
		{false, "users: {u: {disabled: false, keys: {key: {disabled: false}}}}", "~ user u: keys key (enabled)|~ user u: enabled"},
		{false, "users: {u: {keys: {two: {expires: 2001-01-01}}}}", "- user u: keys two (expired)"},
		{false, "users: {u: {path: /a/, buckets: {data: read-only}, inline: {i: " + allowAll + "}}}", "~ user u: path|+ user u: buckets data|+ user u: inline i"},
		{false, "users: {u: {inline: }}", "- user u: inline i"},
		{false, "{roles: {r: {description: text, " + trust + "}}, buckets: {data: {" + forLate + "}}}", "+ role r|+ bucket data|+ bucket data: policy|~ role r: trust"},
		{false, `{users: {late: {keys: {late: {secret: {env: SECRET}}}}}, roles: {r: {description: "", ` + trust + "}}, buckets: {data: {" + forLate + "}}}",
			"+ user late|~ role r: description|~ bucket data: policy|+ user late: keys late|~ role r: trust"},
		{false, "targets: {hook: {url: 'http://127.0.0.1:9/a', limit: 7, token: {env: SECRET}}}", "+ target hook"},
		{false, "targets: {hook: {url: 'http://127.0.0.1:9/b', token: {env: OTHER}}}", "~ target hook: token, url"},
		{false, "targets: {hook: {url: 'http://127.0.0.1:9/b'}, shared: {url: 'http://127.0.0.1:9', accounts: [test, other]}}", "+ target shared"},
		{false, "buckets: {data: {versioning: true, quota: 1GB, tags: {a: b}, lifecycle: {expireDays: 1}, notifications: {target: hook, events: 's3:ObjectRemoved:*'}}}",
			"+ bucket data: versioning enabled|+ bucket data: quota|+ bucket data: tags|+ bucket data: lifecycle (expires objects in the whole bucket)|+ bucket data: notifications"},
		{false, "buckets: {data: {tags: , lifecycle: {expireDays: 2}}}", "- bucket data: tags|~ bucket data: lifecycle (expires objects in the whole bucket)"},
		{false, "users: {u: {groups: }}", "- user u: groups g"},
		{true, "groups: {}", "- group g"},
		{true, "{targets: {}, buckets: {data: {" + forLate + "}}}", "- bucket data: quota|- bucket data: lifecycle|- bucket data: notifications|- target hook"},
		{true, "buckets: {}", ""},
		{false, "users:", ""},
	} {
		assert.Equal(t, step.want, strings.Join(w.applyFile(save(t, step.file), step.prune), "|"), step.file)
	}
	assert.True(t, w.as("key", "second-secret").isAccepted())
	assert.False(t, w.as("key", "first-secret").isAccepted())
	for _, err := range w.as("late", "first-secret").bucket("data").Entries(t.Context(), false, "") {
		assert.NoError(t, err, "the policy is bound to the later user")
	}

	plan, err := w.planFile(save(t, "{users: {late: }, roles: {}, policies: {}}"), false)
	require.NoError(t, err)
	assert.Equal(t, []string{"policy p", "user u", "role r"}, plan.Unlisted)
	assert.Equal(t, []string{"- user late: keys late", "- user u", "- role r", "- policy p"}, w.prune("{users: {late: }, roles: {}, policies: {}}"))
	assert.Contains(t, w.export(), "data:\n    versioning: enabled\n")
}

func TestPlanShowsValues(t *testing.T) {
	t.Parallel()
	w := start(t, aio.Config{})
	w.env["URL"] = "http://u:first-secret@127.0.0.1:9"
	for _, step := range []struct{ file, want string }{
		{`buckets: {data: {quota: 1GiB, lifecycle: [{prefix: "!trash/", expireDays: 7}, {prefix: " \n", noncurrentDays: 1}], tags: {a: b}}}`, `
+ bucket data
+ bucket data: quota = 1GiB
+ bucket data: tags = {a: b}
+ bucket data: lifecycle = [{id: rule-1, prefix: '!trash/', expireDays: 7}, {id: rule-2, prefix: " \n", noncurrentDays: 1}]`},
		{`buckets: {data: {quota: 0, tags: , lifecycle: {id: all, expireDays: 7}, objectLock: true, retention: {mode: compliance, years: 1}}}`, `
+ bucket data: versioning enabled
+ bucket data: objectLock with retention = {mode: compliance, years: 1}
~ bucket data: quota = 0 (was 1GiB)
- bucket data: tags (was {a: b})
~ bucket data: lifecycle (expires objects in the whole bucket) = [{id: all, expireDays: 7}] (was [{id: rule-1, prefix: '!trash/', expireDays: 7}, {id: rule-2, prefix: " \n", noncurrentDays: 1}])`},
		{"{targets: {hook: {url: {env: URL}}}, users: {u: {path: /a/, buckets: {data: read-only}, inline: {i: " + allowAll + "}, keys: {key: {secret: {env: SECRET}}}}}}", `
+ target hook = {url: {env: URL}, accounts: [test]}
+ user u = {path: /a/}
+ user u: buckets data = {data: read-only}
+ user u: inline i = {Statement: {Effect: Allow, Action: 's3:*', Resource: '*'}}
+ user u: keys key = {secret: {env: SECRET}}`},
		{"users: {u: {buckets: {data: read-write}}}", `
~ user u: buckets data = {data: read-write} (was {data: read-only})`},
	} {
		plan, err := w.planFile(save(t, step.file), false)
		require.NoError(t, err)
		var text strings.Builder
		for _, c := range plan.Changes() {
			fmt.Fprint(&text, "\n", c)
		}
		assert.Equal(t, step.want, text.String())
		w.apply(step.file)
	}
}

// Each error that depends on the store is found before the first change.
func TestRefusalsChangeNothing(t *testing.T) {
	t.Parallel()
	w := start(t, aio.Config{})
	w.apply("{policies: {p: {document: " + allowAll + "}, read-only: {document: " + allowAll + "}}, groups: {g: {policies: admin}}, " +
		"users: {boss: {policies: [admin, p], groups: g, keys: {boss: {secret: {env: SECRET}}}}}, targets: {hook: {url: 'http://127.0.0.1:9', token: {env: SECRET}}}, " +
		"buckets: {locked: {objectLock: true, publicAccessBlock: {blockPublicPolicy: true}, notifications: {target: hook, events: 's3:ObjectCreated:*'}}}}")
	require.NoError(t, w.bucket("open").Create(t.Context(), http.Header{"X-Amz-Acl": {"public-read"}}))
	boss := w.as("boss", "first-secret")
	for _, c := range []struct {
		as         world
		prune      bool
		file, want string
	}{
		{w, false, "users:\n  u:\n    groups:\n      - missing", `:4: there is no group "missing"`},
		{w, false, "users:\n  u: {policies: missing}", `:2: there is no policy "missing"`},
		{w, true, "policies: {}\nusers:\n  u: {policies: p}", `:3: there is no policy "p"`},
		{w, false, "users:\n  u:\n    keys: {boss: }", ":3: the user boss has the key boss"},
		{w, false, "users:\n  boss:\n    keys: {boss: {expires: 2999-01-01}}", ":3: the key boss must be created again"},
		{w, false, "policies:\n  p:\n    description: new\n    document: " + allowAll, ":3: the description of the policy p"},
		{w, false, "targets:\n  t: {url: 'ftp://host'}", ":2: target: The target \"t\" is invalid"},
		{w, false, "buckets:\n  locked:\n    objectLock: false", ":3: the bucket locked has Object Lock, which cannot"},
		{w, false, "buckets:\n  locked:\n    versioning: suspended", ":3: the bucket locked has Object Lock, so"},
		{w, false, "buckets:\n  locked:\n    anonymous: public", ":3: the policy is public"},
		{w, false, "buckets:\n  locked:\n    storagePolicy: platinum", ":3: the storagePolicy of the bucket locked is"},
		{w, false, "buckets:\n  new:\n    storagePolicy: platinum", `:3: the cluster has no storage policy "platinum"`},
		{w, false, "buckets:\n  new:\n    notifications:\n      - {target: t, events: 's3:ObjectCreated:*'}", `:4: the account test has no target "t" for events`},
		{w, false, "buckets:\n  locked:\n    anonymous: public\n    publicAccessBlock: {blockPublicPolicy: true}", ":3: the policy is public"},
		{w, false, "users:\n  u: {policies: read-only}", ":2: the account has a policy read-only of its own"},
		{w, false, "users:\n  boss:\n    keys: {one: , two: }", ":3: the user boss can have 2 keys, and has boss"},
		{w, false, "targets:\n  hook: {url: 'http://127.0.0.1:9/new'}", ":2: a change of the target hook would remove its token"},
		{w, true, "buckets: {}\nusers:", ":2: the section users has no entries"},
		{w, true, "targets: {}", ": the target hook cannot be pruned while the bucket locked has a rule"},
		{w, true, "policies: {}", ": the policy p cannot be pruned while the user boss has it"},
		{w, true, "groups: {}", ": the group g cannot be pruned while the user boss is in it"},
		{w, false, "users: {u: }\nbuckets:\n  new:\n    policy: {Statement: {Effect: Deny, Principal: {AWS: 'arn:aws:iam::old:user/u'}, Action: 's3:*', Resource: 'arn:aws:s3:::new'}}",
			":4: arn:aws:iam::old:user/u is in the account old, and this is test"},
		{w, false, "buckets:\n  open: {anonymous: none}", ":2: the ACL of the bucket open is public"},
		{boss, false, "groups:\n  g: {policies: []}", `:2: the change "- group g: policies AdministratorAccess" could lock out`},
		{boss, true, "users: {}", `: the change "- user boss" could lock out`},
		{boss, false, "users:\n  boss:\n    policies: []", `:3: the change "- user boss: policies AdministratorAccess" could lock out`},
		{boss, false, "users:\n  boss:\n    keys: {boss: {secret: {env: OTHER}}}", ":3: the change"},
	} {
		_, err := c.as.planFile(save(t, c.file), c.prune)
		assert.ErrorAs(t, err, new(*apply.FileError), c.file)
		assert.ErrorContains(t, err, "store.yaml"+c.want, c.file)
	}
}

func TestKeysAreReplacedInOrder(t *testing.T) {
	t.Parallel()
	w := start(t, aio.Config{})
	file := func(keys string) string { return "users: {u: {keys: {" + keys + "}}}" }
	w.apply(file("one: "))
	assert.Equal(t, "+-", actions(w.prune(file("two: "))), "the old key works until the new one exists")
	assert.Equal(t, "+", actions(w.apply(file("three: "))), "only pruning removes a key")
	assert.Equal(t, "-+-", actions(w.prune(file("four: "))))

	end := time.Now().Add(10 * time.Minute)
	w.apply(file("brief: {secret: {env: SECRET}, expires: " + end.UTC().Format(time.RFC3339Nano) + "}"))
	w.client.Clock = laterClock{}
	assert.Empty(t, w.apply(file("brief: {secret: {env: OTHER}}")), "the key keeps its expiration")
	assert.NotContains(t, w.export(), "brief")
	assert.Equal(t, "-+", actions(w.apply(file("five: "))), "an expired key gives way")
}

func TestCredentialsEndFirstAndBeginLast(t *testing.T) {
	t.Parallel()
	w := start(t, aio.Config{})
	trust := func(user string) string {
		return `trust: {Statement: {Effect: Allow, Action: sts:AssumeRole, Principal: {AWS: "arn:aws:iam::` + user + `"}}}`
	}
	w.apply("{users: {u: {keys: {leaked: , idle: {disabled: true}}}, v: }, roles: {r: {" + trust("test:user/v") + "}}}")
	assert.Equal(t, []string{
		"- user u: keys leaked", "~ user v: disabled", "+ group g", "+ user u: policies AdministratorAccess", "+ bucket data",
		"~ user u: keys idle (enabled)", "+ role r: policies AdministratorAccess", "~ role r: trust",
	}, w.prune("{groups: {g: }, users: {u: {policies: admin, keys: {idle: }}, v: {disabled: true}}, roles: {r: {policies: admin, "+trust("other:user/u")+"}}, buckets: {data: }}"))
}

// laterClock is ahead, by less than a signature tolerates.
type laterClock struct{ real.Clock }

func (laterClock) Now() time.Time { return time.Now().Add(10 * time.Minute) }

func actions(changes []string) (signs string) {
	for _, c := range changes {
		signs += c[:1]
	}
	return signs
}

// A policy gives rights only to the users and roles that exist when it is stored.
func TestPoliciesAreBoundAfterAnyFailure(t *testing.T) {
	t.Parallel()
	w := start(t, aio.Config{})
	for i, failed := 0, true; failed; i++ {
		name := fmt.Sprint("late", i)
		rest := strings.ReplaceAll(`buckets: {NAME: {policy: {Statement: {Effect: Allow, Principal: {AWS: "test:NAME"}, Action: s3:ListBucket, Resource: "arn:aws:s3:::NAME"}}}}
roles: {NAME: {trust: {Statement: {Effect: Allow, Action: sts:AssumeRole, Principal: {AWS: "arn:aws:iam::test:user/NAME"}}}}}`, "NAME", name)
		w.apply(rest)
		file := save(t, rest+strings.ReplaceAll("\nusers: {NAME: {keys: {NAME: {secret: {env: SECRET}}}}}", "NAME", name))
		var budget atomic.Int64
		budget.Store(1 << 30)
		plan, err := w.through(func(*http.Request) error {
			if budget.Add(-1) < 0 {
				return errors.New("injected")
			}
			return nil
		}).planFile(file, false)
		require.NoError(t, err)
		budget.Store(int64(i))
		failed = plan.Run(t.Context()) != nil
		w.applyFile(file, false)
		late := w.as(name, "first-secret")
		for _, err := range late.bucket(name).Entries(t.Context(), false, "") {
			assert.NoError(t, err, name)
		}
		_, err = late.client.Call(t.Context(), "AssumeRole", "RoleArn", "arn:aws:iam::test:role/"+name, "RoleSessionName", "session")
		assert.NoError(t, err, name)
	}
}

func TestRequestsGrowInProportion(t *testing.T) {
	t.Parallel()
	var counts [2]atomic.Int64
	for i, n := range []int{10, 40} {
		var users, buckets strings.Builder
		for j := range n {
			fmt.Fprintf(&users, "  u%d: {groups: g, buckets: {bucket%[1]d: read-write}, keys: {key%[1]d: {secret: {env: SECRET}}}}\n", j)
			fmt.Fprintf(&buckets, "  bucket%d: {versioning: enabled}\n", j)
		}
		w := start(t, aio.Config{}).through(func(*http.Request) error { counts[i].Add(1); return nil })
		assert.Len(t, w.apply("groups: {g: }\nusers:\n"+users.String()+"buckets:\n"+buckets.String()), 1+6*n)
	}
	assert.LessOrEqual(t, counts[1].Load(), 4*counts[0].Load())
}

const publicACL = `<AccessControlPolicy><Owner><ID>test:tester</ID></Owner><AccessControlList><Grant>
<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="Group"><URI>http://acs.amazonaws.com/groups/global/AllUsers</URI></Grantee>
<Permission>READ</Permission></Grant></AccessControlList></AccessControlPolicy>`

func TestAppliedAtTheStart(t *testing.T) {
	t.Setenv("APP_SECRET", "first-secret")
	onlyTLS := `{Statement: {Effect: Deny, Principal: "*", Action: "s3:*", Resource: "arn:aws:s3:::safe", Condition: {Bool: {aws:SecureTransport: false}}}}`
	cfg := aio.Config{Nodes: 1, Apply: save(t, "users: {app: {buckets: {data: read-write}, keys: {app: {secret: {env: APP_SECRET}}}}}\n"+
		"buckets: {data: {anonymous: download, quota: 1GiB, lifecycle: {expireDays: 1}}, safe: {policy: "+onlyTLS+"}}")}
	if !real.Portable { // it has no directories
		cfg.Dir = t.TempDir()
		first, err := aio.Start(t.Context(), cfg)
		require.NoError(t, err)
		require.NoError(t, first.Close())
		conf, err := os.ReadFile(cfg.Dir + "/etc/node1/object-server.conf")
		require.NoError(t, err)
		assert.Contains(t, string(conf), "s3_lifecycle_interval = 30")

		const private = "buckets: {data: {anonymous: none}}"
		drifted := aio.Config{Nodes: 1, Dir: t.TempDir(), Apply: save(t, private)}
		t.Run("a client opens the bucket", func(t *testing.T) {
			w := start(t, drifted)
			require.NoError(t, w.bucket("data").SetSetting(t.Context(), "acl", []byte(publicACL)))
		})
		t.Run("the same file", func(t *testing.T) { start(t, drifted) })
		drifted.Apply = save(t, private+" # edited")
		_, err = aio.Start(t.Context(), drifted)
		assert.ErrorContains(t, err, "the ACL of the bucket data is public")

		plain := aio.Config{Nodes: 1, Dir: t.TempDir()}
		first, err = aio.Start(t.Context(), plain)
		require.NoError(t, err)
		require.NoError(t, first.Close())
		conf, err = os.ReadFile(plain.Dir + "/etc/proxy-server.conf")
		require.NoError(t, err)
		turnedOff := strings.NewReplacer("lifecycle = true", "lifecycle = false", "cors_preflight_allow_origin = *", "").Replace(string(conf))
		require.NoError(t, os.WriteFile(plain.Dir+"/etc/proxy-server.conf", []byte(turnedOff), 0o600))
		plain.Apply, plain.CORSOrigins = save(t, "buckets: {data: {lifecycle: {expireDays: 1}, cors: {origins: 'https://b.example', methods: GET}}}"), []string{"https://a.example"}
		_, err = aio.Start(t.Context(), plain)
		assert.ErrorContains(t, err, "store.yaml:1: the cluster applies no lifecycle rules")
		assert.ErrorContains(t, err, `does not admit the origin "https://b.example"`)
	}
	w := start(t, cfg)
	require.NoError(t, w.as("app", "first-secret").bucket("data").Put(t.Context(), "key", nil, strings.NewReader("x"), 1))
	_, err := w.as("", "").bucket("data").Head(t.Context(), s3.Version{Key: "key"})
	assert.NoError(t, err)

	for _, text := range []string{"users: {app: {group: g}}", "users: {app: {groups: g}}"} {
		_, err = aio.Start(t.Context(), aio.Config{Nodes: 1, Apply: save(t, text)})
		assert.ErrorAs(t, err, new(*aio.ConfigError))
		assert.ErrorContains(t, err, "store.yaml:1: ")
	}
}
