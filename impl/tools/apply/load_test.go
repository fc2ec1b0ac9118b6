package apply_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/tools/apply"
)

func load(t *testing.T, text string) (*apply.File, error) {
	return loadFile(save(t, text), func(name string) string { return map[string]string{"SHORT": "secret", "SECRET": "long-secret"}[name] })
}

func TestFilesAsEditorsSaveThem(t *testing.T) {
	const text = "buckets:\n  data:\n    tags: {name: \"é\"}\n    lifecycle:\n      - expireDays: 7\n"
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for name, variant := range map[string]string{
		"CRLF": strings.ReplaceAll(text, "\n", "\r\n"), "CR": strings.ReplaceAll(text, "\n", "\r"), "byte-order mark": "\ufeff" + text, "UTF-16": string(wide),
		"markers": "---\n" + text + "---\n", "tab after a colon": strings.ReplaceAll(text, ": ", ":\t"),
		"JSON with tabs":  "{\n\t\"buckets\": {\n\t\t\"data\": {\"tags\": {\"name\": \"é\"}, \"lifecycle\": [{\"expireDays\": 7}]}}}",
		"empty documents": "---\n# a header\n---\n" + text + "...\n---\n---\n",
		"redundant tags":  "x-all: [&base !!map {tags: {name: !!str é}}]\nbuckets: {data: {!!merge <<: *base, lifecycle: !!seq [{expireDays: !!int 7}]}}",
		"merge":           "x-base: &base {tags: {name: é}, lifecycle: {expireDays: 1}}\nbuckets:\n  data:\n    <<: *base\n    lifecycle: {expireDays: 7}",
	} {
		if f, err := load(t, variant); assert.NoError(t, err, name) {
			assert.Equal(t, "é", f.Buckets["data"].Tags["name"], name)
			assert.Equal(t, 7, f.Buckets["data"].Lifecycle[0].ExpireDays, name)
		}
	}
}

func TestErrorsNameTheirLine(t *testing.T) {
	bomb := "x-0: &a0 [x, x, x, x, x, x, x, x, x, x]\n"
	for i := 1; i < 12; i++ {
		bomb += fmt.Sprintf("x-%d: &a%[1]d [%s]\n", i, strings.Repeat(fmt.Sprintf("*a%d, ", i-1), 10))
	}
	const bucket, user = "buckets:\n  data:\n    ", "users:\n  u:\n    "
	for text, want := range map[string]string{
		"# nothing":                                             ": the file is empty",
		"buckets:\n\tdata:":                                     ":2: the line is indented with a tab",
		"buckets:\n\u00a0\u00a0data:":                           ":2: the line is indented with the character U+00A0",
		"buckets:\n  a:\u00a0b\n  c: d":                         ":2: a colon is followed by a no-break space",
		"```yaml\nbuckets: {}\n```":                             ":1: the line is the fence of a code block",
		"buckets:\n  caf\xe9:":                                  ":2: the line is not valid UTF-8",
		"buckets:\n  a: b: c":                                   ":2: this is not valid YAML",
		"buckets:\n---\nusers:":                                 ":2: a second document",
		"bucket:":                                               `:1: the file has no setting "bucket"; use one of targets, policies,`,
		"buckets:\n  - data":                                    ":2: buckets must have entries of the form",
		"buckets:\n  data:\n  data:":                            `:3: "data" is in line 2 already`,
		"buckets:\n  Data:":                                     `:2: "Data" cannot be the name of a bucket`,
		"users:\n  ann:\n  Ann:":                                `:2: "ann" and "Ann" are the same name`,
		"users:\n  root:":                                       ":2: a file cannot describe the user root",
		"users: &a\n  <<: *a":                                   ":2: the values are nested more than",
		"roles:\n  r:":                                          ":2: the role r needs trust",
		"targets:\n  t: {url: 'amqp://u:hunter2@host'}":         ":2: a url with a password must not be in the file",
		bomb + "policies: {p: {document: {Statement: *a11}}}":   ":1: the file has more than",
		user + "disabled: maybe":                                `:3: disabled must be true or false; was "maybe"`,
		user + "buckets: {data: write}":                         ":3: the access to data must be",
		user + "keys: {key: {secret: hunter2-long}}":            ":3: secret must not be in the file",
		user + "keys: {key: {secret: *hunter2!}}":               ":3: a value that begins with * is an alias",
		user + "keys: {key: {secret: {env: UNSET}}}":            ":3: secret: the variable UNSET is empty or not set",
		user + "keys: {key: {secret: {env: SHORT}}}":            ":3: the secret of key must be 8 to 128",
		user + "keys: {key: {secret: {file: missing}}}":         ":3: secret: open ",
		user + "keys: {one: , two: , three: }":                  ":3: a user can have 2 keys",
		user + "inline:\n      p: {Statement: {Effect: Maybe}}": ":4: the policy p: ",
		bucket + "quota: lots":                                  ":3: quota must be a size",
		bucket + "retention: {mode: governance, days: 1}":       ":3: retention needs objectLock",
		bucket + "objectLock: true\n    versioning: false":      ":4: objectLock needs versioning",
		bucket + "policy: {Statement: {Effect: Allow, Principal: '*', Action: 's3:*', Resource: 'arn:aws:s3:::other'}}": ":3: policy: ",
		bucket + "lifecycle:\n      - expireDays: 1\n      - prefix: a":                                                 ":5: a rule of lifecycle needs an action",
		bucket + "lifecycle:\n      - expireDays: 1\n        prefix:":                                                   ":5: prefix has no value",
		bucket + "lifecycle: {expireDays: 1, tags: }":                                                                   ":3: tags has no value",
		bucket + "lifecycle: {expireDays: 1, largerThan: }":                                                             ":3: largerThan has no value",
		user + "keys: {key: {expires: }}":                                                                               ":3: expires has no value",
		bucket + "lifecycle:\n      - {expireDays: 1, prefx: a}":                                                        `:4: an item of lifecycle has no setting "prefx"`,
		bucket + "lifecycle: [{id: a, expireDays: 1}, {id: a, expireDays: 2}]":                                          ":3: lifecycle: Rule ID must be unique",
		bucket + "cors:\n      - {origins: '*', methods: FETCH}":                                                        ":4: cors: Found unsupported HTTP method",
		bucket + "notifications:\n      - {target: t, events: put}":                                                     ":4: notifications: The event is not supported",
	} {
		_, err := load(t, text)
		if assert.ErrorContains(t, err, "store.yaml"+want, text) {
			assert.NotContains(t, err.Error(), "hunter2")
		}
	}
}

func TestNothingIsIgnored(t *testing.T) {
	const bucket, tag = "buckets:\n  data:\n    ", ":3: a value that begins with ! is a YAML tag"
	const allow = "Effect: Allow, Action: 's3:*', Resource: '*'"
	for _, c := range []struct{ text, want string }{
		{bucket + "lifecycle: [{prefix: !trash/, expireDays: 7}]", tag},
		{bucket + "lifecycle: [{prefix: !trash/ , expireDays: 7}]", tag},
		{bucket + "lifecycle: [{prefix: ! , expireDays: 7}]", tag},
		{bucket + "lifecycle: [{prefix: ! trash/, expireDays: 7}]", tag},
		{bucket + "lifecycle: [{prefix: !!str , expireDays: 7}]", tag},
		{bucket + "lifecycle: [{prefix: !!binary dG1w, expireDays: 7}]", tag},
		{bucket + "lifecycle: !reset [{expireDays: 7}]", tag},
		{bucket + "!not quota: 1GiB", tag},
		{bucket + "quota: !!null 1GiB", tag},
		{bucket + "tags: {!!merge a: {b: c}}", tag},
		{"users:\n  u:\n    keys: {key: {secret: !hunter2 {env: SECRET}}}", tag},
		{"policies:\n  p:\n    document: {Statement: {" + allow + ", Sid: !Ref name}}", tag},
		{"buckets: {}\n---\n---\nusers: {}", ":3: a second document"},
		{"buckets: {}\n---\n---\n[", "this is not valid YAML"},
		{"buckets: {}\n--- ~", ":2: a second document"},
		{"buckets: {}\n...\nusers: {}", ":3: "},
		{"%INCLUDE other\n---\nbuckets: {}", ":1: this is not valid YAML"},
		{bucket + "lifecycle: [{prefix: &more files/, expireDays: 7}]", ":3: a value that begins with & is an anchor"},
		{"x-buckets:\n  data:\nusers: {}", ":2: no alias stands for this part"},
		{"x-all:\n  a: &a {}\n  b: &b {quota: 1}\nbuckets: {data: *a}", ":3: no alias stands for this part"},
		{bucket + "<<: {quota: 1}\n    <<: {quota: 2}", `:4: "<<" is in line 3 already`},
		{bucket + "<<:", ":3: << needs an alias of a mapping"},
		{bucket + "<<: {quotas: 1}", `:3: "data" has no setting "quotas"`},
		{bucket + "x-quota: 1", `:3: "data" has no setting "x-quota"`},
		{bucket + `lifecycle: {prefix: "tmp\bin", expireDays: 7}`, ":3: a value has a control character"},
		{bucket + "lifecycle: {prefix: [a, b], expireDays: 7}", ":3: prefix must be one value"},
		{bucket + "lifecycle: {expireDays: 0, abortUploadDays: 1}", ":3: expireDays cannot be 0"},
		{bucket + "lifecycle: {expireDays: 1, noncurrentDays: 0}", ":3: noncurrentDays cannot be 0"},
		{bucket + "lifecycle: [~]", ":3: a rule of lifecycle needs an action"},
		{bucket + "storagePolicy: ''", `:3: storagePolicy cannot be ""`},
		{"targets:\n  t: {url: 'http://host', limit: 0}", ":2: limit cannot be 0"},
		{"targets:\n  t: {url: 'http://host', ca: text}", ":2: ca needs a url with TLS"},
		{"policies:\n  p: {document: {Statement: {" + allow + ", Condition: }}}", ":2: the policy p: "},
		{"policies:\n  p: {document: {Statement: {" + allow + ", Conditon: {}}}}", ":2: the policy p: "},
		{"policies:\n  p: {document: {Statement: {" + allow + ", Condition: {StringEquals: {s3:prefix: }}}}}", ":2: the policy p: "},
		{`policies: {p: {document: '{"Statement": {"Effect": "Deny", "Effect": "Allow", "Action": "*", "Resource": "*"}}'}}`, ":1: the policy p: Duplicate"},
	} {
		_, err := load(t, c.text)
		if assert.ErrorContains(t, err, c.want, c.text) {
			assert.NotContains(t, err.Error(), "hunter2")
		}
	}
}

func TestLargeFilesAreRefused(t *testing.T) {
	long := save(t, strings.Repeat("x", 4<<20))
	for text, want := range map[string]string{
		strings.Repeat("# a comment\n", 1<<20):                                                                          "is larger than 8 MiB",
		"users: {" + strings.Repeat("a,", 1<<20) + "}":                                                                  "entries and items, and the limit is 400000",
		"users:\n" + strings.Repeat("-\n", 1<<20):                                                                       "entries and items, and the limit is 400000",
		"users:\u2028" + strings.Repeat("-\u2028", 1<<20):                                                               "entries and items, and the limit is 400000",
		"x-a: &a " + strings.Repeat("x", 1<<20) + "\nusers: {u: {groups: [" + strings.Repeat("*a, ", 40) + "]}}":        "the file has more than",
		"x-a: &a {url: {file: " + long + "}}\ntargets: {a: *a, b: *a, c: *a, d: *a, e: *a, f: *a, g: *a, h: *a, i: *a}": "the file has more than",
	} {
		_, err := load(t, text)
		assert.ErrorContains(t, err, want, "%.40q", text)
	}
}

func TestExampleOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../../../docs/operate/apply.md")
	require.NoError(t, err)
	examples := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllSubmatch(page, -1)
	require.NotEmpty(t, examples)
	for _, m := range examples {
		_, err := loadFile(save(t, string(m[1])), func(string) string { return "long-secret" })
		assert.NoError(t, err)
	}
}

func FuzzLoad(f *testing.F) {
	for _, name := range []string{example, "testdata/exported.yaml"} {
		text, err := os.ReadFile(name)
		require.NoError(f, err)
		f.Add(strings.ReplaceAll(string(text), "file:", "env:"))
	}
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, "file") { // it would read others
			return
		} else if _, err := loadFile(save(t, text), func(string) string { return "long-secret" }); err != nil {
			require.ErrorAs(t, err, new(*apply.FileError))
		}
	})
}
