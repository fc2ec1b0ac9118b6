package kubernetes

import (
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"apus/ci/defaults"
)

// configuration returns the files with which the pods of an installation run. It joins those of a directory such as swift.conf.
func configuration(t *testing.T, o objects) map[string]string {
	o["ConfigMap/"+prefix+"rings"].(*corev1.ConfigMap).Data = map[string]string{"account.ring.gz": "", "container.ring.gz": "", "object.ring.gz": "", "pods": "4"}
	mounted := map[string]string{}
	for _, component := range []string{"proxy", "storage", "expirer"} {
		maps.Copy(mounted, mountedFiles(t, o, podTemplates(o)[component]))
	}
	sections := map[string]map[string]string{} // by file
	for _, name := range slices.Sorted(maps.Keys(mounted)) {
		file := strings.TrimSuffix(path.Base(path.Dir(name)), ".d")
		if !strings.HasSuffix(file, ".conf") {
			continue
		}
		if sections[file] == nil {
			sections[file] = map[string]string{}
		}
		for _, text := range strings.Split("\n"+mounted[name], "\n[")[1:] {
			heading, options, _ := strings.Cut(text, "]")
			sections[file][heading] += options + "\n"
		}
	}
	files := map[string]string{}
	for file, options := range sections {
		for _, heading := range slices.Sorted(maps.Keys(options)) {
			files[file] += "[" + heading + "]" + options[heading]
		}
	}
	return files
}

func TestDifferencesAreExplained(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/defaults.md")
	require.NoError(t, err)
	differences, err := defaults.Deployment{Account: "admin", Files: configuration(t, installed(t))}.Differences()
	require.NoError(t, err)
	require.Equal(t, defaults.Explained(string(page), "chart"), differences)
}

// An installation whose hash Secret has no storage policy gets what needs no decision, in this upgrade and the next.
func TestUpgradeKeepsPolicyAndOpensNoBucket(t *testing.T) {
	o := objects{}
	o.add(secret(prefix+"hash", "swift.conf", "[swift-hash]\nswift_hash_path_suffix = old\n"))
	o.add(&corev1.ConfigMap{ObjectMeta: named(prefix + "rings")})
	for revision := 2; revision <= 3; revision++ {
		maps.Copy(o, mustRender(t, revision, o, anyImage, fourPods))
		files := configuration(t, o)
		require.NotRegexp(t, "consistency|node-tls", files["swift.conf"])
		require.Contains(t, files["swift.conf"], "max_meta_value_length = 2048")
		require.NotRegexp(t, "anonymous_account|policies_in_swift_api|staticweb|formpost", files["proxy-server.conf"])
		for _, option := range []string{"allow_versioned_writes", "allow_object_versioning", "immutable_parts", "account_autocreate"} {
			require.Contains(t, files["proxy-server.conf"], option+" = true")
		}
	}
	_, err := render(t, 4, o, anyImage, fourPods, "consistency: strong")
	require.ErrorContains(t, err, "the store was created with eventual")
}

func TestStoreWithOwnHashSecretStaysAsItBegan(t *testing.T) {
	for hasRings, want := range map[bool]string{false: "require", true: ""} {
		o := objects{}
		o.add(secret("hash", "swift.conf", "[swift-hash]"))
		rings := &corev1.ConfigMap{ObjectMeta: named(prefix + "rings")}
		if hasRings {
			o.add(rings)
		}
		for revision := 1; revision <= 2; revision++ {
			maps.Copy(o, mustRender(t, revision, o, anyImage, "existingHashSecret: hash"))
			require.Equal(t, want, podTemplates(o)["storage"].Annotations["apus/node-tls-mode"])
			o.add(rings)
		}
	}
}

func TestConsistency(t *testing.T) {
	const onePod = "{rings: {replicas: 1}, storage: {replicas: 1}}"
	for values, want := range map[string]string{
		"": "strong", onePod: "strong", "consistency: eventual": "eventual", "rings: {replicas: 2}": "eventual", "rings: {replicas: 1}": "eventual",
	} {
		hash := mustRender(t, 1, nil, anyImage, values)["Secret/"+prefix+"hash"].(*corev1.Secret)
		require.Contains(t, string(hash.Data["swift.conf"]), "consistency = "+want, values)
	}
	_, err := render(t, 2, mustRender(t, 1, nil, anyImage, onePod), anyImage, onePod, fourPods)
	require.ErrorContains(t, err, "needs 3 replicas or a single storage pod")
}
