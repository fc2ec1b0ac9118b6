package kubernetes

import (
	"flag"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/config/defaults"
)

var upgradeFrom = flag.String("upgrade-from", "", "the commit whose chart and image TestUpgradeUnderLoad installs")

// TestUpgradeUnderLoad installs the chart and the image of a release whose stores are eventually
// consistent, and upgrades them to those of the working tree.
func TestUpgradeUnderLoad(t *testing.T) {
	if *upgradeFrom == "" {
		t.Skip("builds an earlier release; run by make chart-upgrade")
	}
	built := loadImages(t)
	oldChart, oldImage := buildRelease(t, *upgradeFrom)
	k := newCluster(t, built)
	k.chart = loadChart(t, oldChart)
	k.values = append(k.values, "{proxy: {replicas: 2}, storage: {minReadySeconds: 5}}")
	require.NoError(t, k.apply("image: "+oldImage))
	require.Contains(t, k.runJob("job"), "now need 3 pods")
	k.reconcile()

	c, key := k.login()
	c.fill()
	c.shareBuckets(key)
	c.checkAnonymousAccess(false)
	before := options(t, k.objects)

	l := c.startLoad(false)
	defer l.stop()
	l.during("the rollout of the Deployments", func() {
		upgradeChart(t, k)
		k.reconcile()
	})
	c.checkAnonymousAccess(false)
	l.during("the restart of the storage pods", func() {
		output := k.runJob("job")
		require.Equal(t, 3, strings.Count(output, "Restarting "), output)
		require.Contains(t, output, "up to date")
	})
	l.finish()

	for name, p := range k.pods {
		require.NotEqual(t, oldImage, p.inspect(".Config.Image"), name)
	}
	for ordinal := range 3 {
		require.Contains(t, k.workloads.get(claims, filepath.Base(k.volume(ordinal))).GetAnnotations(), "apus/has-rings")
	}
	require.Equal(t, withOptionsOfAllStores(before), options(t, k.objects))
	c.checkAnonymousAccess(false)
	k.awaitHealth()
	c.checkDownloads()
	k.checkLogs(key)
	require.Equal(t, http.StatusOK, c.readFromOnePod(), "the policy must still be eventual")
}

// buildRelease returns the directory of a commit's chart, and the name of its image.
func buildRelease(t *testing.T, commit string) (chart, image string) {
	src, tag := t.TempDir(), uniqueName()+"-old"
	run(t, "git", "-C", "../..", "archive", "--output", src+"/src.tar", commit)
	run(t, "tar", "-x", "-C", src, "-f", src+"/src.tar")
	require.NoError(t, os.Mkdir(src+"/bin", 0o755))
	run(t, "env", "CGO_ENABLED=0", "go", "build", "-C", src, "-trimpath", "-o", "bin/", "./cmd/apus", "./ci/package")
	run(t, src+"/bin/package", "image", "--bin", src+"/bin", "--out", src+"/image.tar", "--version", tag)
	return src + "/ci/package/chart", loadImage(t, src+"/image.tar", "apus:"+tag)
}

// upgradeChart applies the working tree's chart. The result must be the same with --reuse-values, with
// which Helm takes the default values from the installed chart.
func upgradeChart(t *testing.T, k *cluster) {
	reusing := loadChart(t, chartDir)
	reusing.Values = k.chart.Values
	reused, err := renderChart(t, reusing, k.revision+1, k.objects, k.values...)
	require.NoError(t, err)
	k.chart = loadChart(t, chartDir)
	require.NoError(t, k.apply())
	require.Equal(t, reused, k.release)
}

// options returns those options of a new store that the pods have, by section and name.
func options(t *testing.T, o objects) map[string]string {
	values := map[string]string{}
	for _, component := range []string{"proxy", "storage", "expirer"} {
		mounted := mountedFiles(t, o, podTemplates(o)[component])
		for _, name := range slices.Sorted(maps.Keys(mounted)) {
			if !strings.HasSuffix(name, ".conf") {
				continue
			}
			file, err := config.Parse(mounted[name], name)
			require.NoError(t, err)
			for _, d := range defaults.For("admin") {
				if value, ok := file.Section(d.Section).Lookup(d.Name); ok {
					values[d.Section+" "+d.Name] = value
				}
			}
		}
	}
	return values
}

// withOptionsOfAllStores returns the options that a store must have after an upgrade.
func withOptionsOfAllStores(before map[string]string) map[string]string {
	after := map[string]string{}
	for _, d := range defaults.For("admin") {
		if d.Scope == defaults.AllStores {
			after[d.Section+" "+d.Name] = d.Value
		}
	}
	maps.Copy(after, before)
	return after
}
