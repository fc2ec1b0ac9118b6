package notification

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
)

func TestPatterns(t *testing.T) {
	for pattern, want := range map[string][]Name{
		"s3:ObjectCreated:*":                   {Put, Post, Copy, Complete},
		"s3:ObjectRemoved:*":                   {Delete, Marker},
		"s3:LifecycleExpiration:*":             {Expire, ExpireMarker},
		"s3:ObjectTagging:*":                   {PutTagging, DeleteTagging},
		"s3:ObjectCreated:Put":                 {Put},
		"s3:ObjectRemoved:Delete":              {Delete},
		"s3:ObjectRemoved:DeleteMarkerCreated": {Marker},
		"s3:ObjectCreated:PutTagging":          {PutTagging},
		"s3:ObjectCreated:DeleteTagging":       {DeleteTagging},
		"s3:ObjectCreated":                     {},
		"s3:ObjectCreated:P*":                  {},
		"s3:objectcreated:*":                   {},
		"s3:ObjectAccessed:*":                  {},
		"s3:*":                                 {},
		"":                                     {},
	} {
		require.Equal(t, want, slices.DeleteFunc(Names(), func(n Name) bool { return !n.In(pattern) }), pattern)
	}
}

func TestKindsOfNames(t *testing.T) {
	for _, n := range Names() {
		require.Equal(t, n.In("s3:ObjectCreated:*"), n.Creates(), n)
		require.Equal(t, n.In("s3:ObjectTagging:*"), n.Tags(), n)
	}
	require.Equal(t, []Name{Marker, ExpireMarker}, []Name{Delete.WithMarker(), Expire.WithMarker()})
}

func TestFiltersAreLiteral(t *testing.T) {
	for _, c := range []struct {
		prefix, suffix, key string
		want                bool
	}{
		{"", "", "k", true}, {"a/", ".jpg", "a/b.jpg", true}, {"ab", "bc", "abc", true}, {"a b", "+", "a b+", true},
		{"a/", "", "A/b", false}, {"", ".jpg", "a.jpg.txt", false}, {"*", "", "a", false}, {"a+b", "", "a b", false},
	} {
		r := Rule{Events: []string{"s3:ObjectCreated:*"}, Prefix: c.prefix, Suffix: c.suffix}
		require.Equal(t, c.want, r.Selects(Put, c.key), c)
		require.False(t, r.Selects(Delete, c.key))
	}
}

func TestOverlap(t *testing.T) {
	rule := func(event, prefix, suffix string) Rule {
		return Rule{Events: []string{"s3:Object" + event}, Prefix: prefix, Suffix: suffix}
	}
	for name, c := range map[string]struct {
		a, b Rule
		want bool
	}{
		"no filter":           {rule("Created:*", "", ""), rule("Created:Put", "images", ""), true},
		"nested prefixes":     {rule("Created:*", "a/", ""), rule("Created:*", "a/b", ""), true},
		"nested suffixes":     {rule("Created:*", "", "jpg"), rule("Created:*", "", "pg"), true},
		"prefix and suffix":   {rule("Created:*", "a", ""), rule("Created:*", "", "z"), true},
		"two names for tags":  {rule("Created:PutTagging", "", ""), rule("Tagging:*", "", ""), true},
		"other prefixes":      {rule("Created:*", "a/", "jpg"), rule("Created:*", "b/", "jpg"), false},
		"other suffixes":      {rule("Created:*", "a/", "jpg"), rule("Created:*", "a/", "png"), false},
		"other events":        {rule("Created:Put", "", ""), rule("Created:Copy", "", ""), false},
		"other event groups":  {rule("Created:*", "", ""), rule("Removed:*", "", ""), false},
		"events without data": {rule("Accessed:*", "", ""), rule("Accessed:*", "", ""), false},
	} {
		require.Equal(t, []bool{c.want, c.want}, []bool{c.a.Overlaps(&c.b), c.b.Overlaps(&c.a)}, name)
	}
}

func TestTargetNames(t *testing.T) {
	for arn, want := range map[string][]string{
		"arn:aws:sqs:us-east-1:123456789012:q":      {"q"},
		"arn:aws:sns:::t":                           {"t"},
		"arn:aws:lambda:us-east-1:1:function:f":     {"f"},
		"arn:minio:sqs::PRIMARY:webhook":            {"PRIMARY-webhook", "PRIMARY"},
		"arn:minio:sqs:us-east-1:_:kafka":           {"_-kafka", "_"},
		"arn:minio:sqs:::webhook":                   nil,
		"arn:minio:sqs::id:":                        nil,
		"arn:minio:sns::id:webhook":                 nil,
		"arn:aws:sqs:us-east-1:1:":                  nil,
		"arn:aws:sqs:us-east-1:q":                   nil,
		"arn:aws:sqs:us-east-1:1:q:more":            nil,
		"arn:aws:s3:::bucket":                       nil,
		"arn:aws:lambda:us-east-1:1:layer:f":        nil,
		"arn:aws:lambda:us-east-1:1:function:f:old": nil,
		"urn:aws:sqs:us-east-1:1:q":                 nil,
		"":                                          nil,
	} {
		require.Equal(t, want, TargetNames(arn), arn)
	}
}

func TestSequencersCompareAsStrings(t *testing.T) {
	at, null := swift.NewTimestamp, swift.Timestamp{}
	const now = 180_000_000_000_000
	ascending := []string{
		Sequencer(at(15, 0)), Sequencer(at(16, 0)), Sequencer(at(now, 0)),
		RemovalSequencer(at(now, 0), null, null), RemovalSequencer(at(now, 0), at(now-8, 0), at(now+7, 0)),
		RemovalSequencer(at(now, 0), at(now-9, 0), at(now+8, 0)),
		Sequencer(at(now, 1)), Sequencer(at(now, 1<<63)), Sequencer(at(now+1, 0)),
		RemovalSequencer(null, at(now+5, 0), at(now+9, 0)), // the key has no timestamp any more
		Sequencer(at(now+6, 0)), Sequencer(at(999_999_999_999_999, 1<<64-1)),
	}
	for i, s := range ascending {
		require.Regexp(t, `^[0-9A-F]{48}$`, s)
		require.True(t, i == 0 || ascending[i-1] < s, i)
	}
	require.Greater(t, RemovalSequencer(null, at(now, 0), null), Sequencer(at(now, 0).Link()), "the removal of a version follows its creation")
}

func TestOnlyAmazonsFiltersAreEncoded(t *testing.T) {
	for _, c := range []struct{ arn, prefix, key, other string }{
		{"arn:aws:sqs:::q", "year%3D1+a", "year=1 a", "year%3D1+a"},
		{"arn:aws:sqs:::q", "100%", "100%", "100"},
		{"arn:minio:sqs::q:webhook", "year%3D1+a", "year%3D1+a", "year=1 a"},
	} {
		r := Rule{ARN: c.arn, Prefix: c.prefix, Events: []string{"s3:ObjectCreated:*"}}
		require.Equal(t, []bool{true, false}, []bool{r.Selects(Put, c.key), r.Selects(Put, c.other)}, c)
	}
}

func TestExpiryIsARemovalOnlyAtMinIO(t *testing.T) {
	r := Rule{ARN: "arn:aws:sqs:::q", Events: []string{"s3:ObjectRemoved:*"}}
	require.False(t, r.Selects(Expire, "k"))
	r.ARN = "arn:minio:sqs::q:webhook"
	require.True(t, r.Selects(Expire, "k"))
	require.Regexp(t, `"eventName":"s3:ObjectRemoved:DeleteMarkerCreated".*ILM-Expiry`, string(r.Message(&Event{Name: ExpireMarker})))
	r.Events = append(r.Events, "s3:LifecycleExpiration:*")
	require.Contains(t, string(r.Message(&Event{Name: Expire})), `"eventName":"s3:LifecycleExpiration:Delete"`)
}
