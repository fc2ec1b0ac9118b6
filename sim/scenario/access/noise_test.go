package access

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// notSent are the headers and parameters of the proxy's source that clients do not add at random.
var notSent = slices.Concat(
	// The gatekeeper removes these, or the proxy sets them for storage nodes.
	strings.Fields(`x-backend* *-sysmeta* *-device *-host *-partition x-delete-at-container x-container-root-db-state x-size x-etag x-content-type`),
	// Only responses have these.
	strings.Fields(`*-used *-count x-account-status x-copied-from* x-manifest-etag x-object-current-version-id x-put-timestamp x-robots-tag x-storage-url
		x-trans-id* *-request-id x-amz-id-2 x-amz-apus-acl x-amz-bucket-region x-amz-delete-marker x-amz-expiration *-version-id`),
	// These carry credentials, or the identity from Keystone.
	strings.Fields(`x-auth-* x-storage-pass x-storage-token x-storage-user x-amz-algorithm x-amz-credential x-amz-date x-amz-expires x-amz-sign*
		x-amz-security-token action secretaccesskey awsaccesskeyid signature expires temp_url_* swiftinfo_* x-identity-* x-is-admin-project *-project-* x-role* x-service-* x-tenant* x-user*`),
	// These describe the connection or the encoding of the body, or select among the entries of a response.
	strings.Fields(`x-forwarded-* x-cluster-client-ip x-amz-user-agent x-amz-content-sha256 x-amz-decoded-* x-amz-trailer* x-amz-sdk-* x-amz-checksum-type
		x-amz-max-parts x-amz-part-number-marker continuation-token bucket-region`),
	// These can only make a request fail.
	strings.Fields(`x-amz-if-match-*-time x-amz-mp-object-size x-amz-mfa x-amz-object-lock-event-hold`),
	// The S3 API only looks these up in its table of inputs, to admit or refuse them.
	strings.Fields(`x-amz-api-version x-amz-cf-id x-amz-source-account x-amz-source-arn x-amz-te x-amz-request-payer x-amz-*annotation-directive
		x-amz-optional-object-attributes x-amz-bucket-namespace x-amz-confirm-remove-self-bucket-access x-amz-skip-destination-validation x-amz-foo
		x-amz-bucket-object-lock-token part max-directory-buckets x-id`),
	// This belongs to PutBucketLifecycleConfiguration, which only stores it.
	strings.Fields(`x-amz-transition-default-minimum-object-size`),
	// These belong to ListenBucketNotification, whose response has no end. The tests of package journal check who may call it.
	strings.Fields(`events ping suffix x-accel-buffering`),
)

func TestClientsSendWhatTheProxyKnows(t *testing.T) {
	var sent []string
	for _, template := range slices.Concat(objectHeaders, containerHeaders, accountHeaders, s3Headers, swiftParameters, s3Parameters) {
		name, _, _ := strings.Cut(strings.ToLower(template), "=")
		sent = append(sent, name)
	}
	mention := regexp.MustCompile(`"([Xx]-[\w-]*\w)"|(?:[qQ]uery(?:\(\))?|\bq)\.(?:Get|Has)\("([^"]+)"\)`)
	var missing []string
	for _, source := range proxySources(t) {
		for _, m := range mention.FindAllStringSubmatch(source, -1) {
			name := strings.ToLower(m[1] + m[2])
			isSent := func(other string) bool { return other == name || m[1] != "" && strings.HasPrefix(other, name+"-") }
			if !slices.ContainsFunc(sent, isSent) && !matchesAny(notSent, name) && !slices.Contains(missing, name) {
				missing = append(missing, name)
			}
		}
	}
	require.Empty(t, missing, "add these to noise.go, or else to notSent")
}

// proxySources returns the source files of the proxy and of the filters that serve objects.
func proxySources(t *testing.T) (sources []string) {
	for _, root := range []string{"access", "bucket", "journal", "middleware", "notify", "proxy", "replicate", "s3", "s3api", "versioning", "web/objectcopy"} {
		root = "../../../impl/" + root
		require.NoError(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case slices.Contains([]string{"journaltest", "profile", "recon"}, entry.Name()):
				return fs.SkipDir
			case slices.Contains([]string{"copier", "replica", "replication"}, entry.Name()): // what sites send to each other
				return fs.SkipDir
			case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
				return nil
			}
			text, err := os.ReadFile(path)
			sources = append(sources, string(text))
			return err
		}))
	}
	return sources
}
