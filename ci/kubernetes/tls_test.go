package kubernetes

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"apus/impl/client/nodetls/nodetlstest"
	"apus/impl/config"
)

var tlsModes = []string{"off", "accept", "connect", "require"}

func withTLS(mode string) string {
	return fmt.Sprintf("nodeTLS: {mode: %s, existingSecret: nodes}", mode)
}

// tlsSecret returns a Secret in cert-manager's format.
func tlsSecret() *corev1.Secret {
	ca := nodetlstest.NewCA()
	cert := ca.Issue(time.Now().Add(time.Hour))
	return &corev1.Secret{
		ObjectMeta: named("nodes"),
		Data:       map[string][]byte{"ca.crt": []byte(ca.CertPEM), "tls.crt": []byte(cert.CertPEM), "tls.key": []byte(cert.KeyPEM)},
	}
}

// mountedFiles returns the files that a pod gets from Secrets, ConfigMaps and its annotations, by path.
func mountedFiles(t *testing.T, o objects, template *corev1.PodTemplateSpec) map[string]string {
	mounted := map[string]string{}
	for _, m := range template.Spec.Containers[0].VolumeMounts {
		require.Empty(t, m.SubPath, "Kubernetes does not update such a mount")
		for _, v := range template.Spec.Volumes {
			if v.Name != m.Name || v.EmptyDir != nil {
				continue
			}
			files, _, err := (&cluster{objects: o}).readVolume(v, template.Annotations)
			require.NoError(t, err)
			for name, text := range files {
				mounted[path.Join(m.MountPath, name)] = string(text)
			}
		}
	}
	return mounted
}

func TestNodeTLS(t *testing.T) {
	for _, mode := range tlsModes {
		o := installed(t, withTLS(mode))
		o.add(tlsSecret())
		o["ConfigMap/"+prefix+"rings"].(*corev1.ConfigMap).Data = map[string]string{"account.ring.gz": "", "container.ring.gz": "", "object.ring.gz": ""}
		for component, pod := range podTemplates(o) {
			files := mountedFiles(t, o, pod)
			if mode == "off" || component == "memcached" {
				require.NotContains(t, pod.String(), "node-tls")
				continue
			}
			file, err := config.Parse(files["/etc/swift/swift.conf/20-node-tls.conf"], "/etc/swift/swift.conf")
			require.NoError(t, err)
			cfg, err := config.ReadNodeTLS(file)
			require.NoError(t, err)
			require.Equal(t, mode, cfg.Mode.String(), component)
			require.Contains(t, files[cfg.CA], "CERTIFICATE", component)
			require.Contains(t, files[cfg.Cert], "CERTIFICATE", component)
			require.Contains(t, files[cfg.Key], "PRIVATE KEY", component)
			require.Equal(t, !strings.HasSuffix(component, "job"), files["/etc/swift/swift.conf/10-hash.conf"] != "", component)
		}
		c := podTemplates(o)["storage"].Spec.Containers[0]
		for _, probe := range []*corev1.Probe{c.StartupProbe, c.ReadinessProbe, c.LivenessProbe} {
			require.Equal(t, mode == "require", probe.TCPSocket != nil)
			require.Equal(t, mode != "require", probe.HTTPGet != nil)
		}
	}
}

func TestTLSModeChangesOneStepAtATime(t *testing.T) {
	for from, old := range tlsModes {
		o := installed(t, withTLS(old))
		pod := &corev1.Pod{ObjectMeta: podTemplates(o)["proxy"].ObjectMeta, Status: corev1.PodStatus{Phase: corev1.PodRunning}}
		pod.Name = "proxy-a"
		o.add(pod)
		o.add(&corev1.Pod{ObjectMeta: named("unrelated"), Status: pod.Status})
		for to, mode := range tlsModes {
			upgraded, err := render(t, 2, o, anyImage, fourPods, withTLS(mode))
			if max(from-to, to-from) > 1 {
				require.ErrorContains(t, err, fmt.Sprintf("cannot be %s while the pod proxy-a runs with %s", mode, old))
				continue
			}
			require.NoError(t, err)
			for component, after := range podTemplates(upgraded) {
				if slices.Contains([]string{"storage", "proxy", "expirer"}, component) {
					require.Equal(t, from != to, podTemplates(o)[component].String() != after.String(), "whether %s restarts", component)
				}
			}
		}
		pod.Status.Phase = corev1.PodFailed
		mustRender(t, 2, o, anyImage, fourPods, withTLS(tlsModes[(from+2)%4]))
	}
}

// testOwnCertificate runs a release with the user's certificate, and adds a storage pod, for which the ring job must reach all of them.
func testOwnCertificate(t *testing.T, k *cluster) {
	k.objects.add(tlsSecret())
	k.values = append(k.values, withTLS("require"))
	require.NoError(t, k.apply())
	require.Contains(t, k.runJob("job"), "now need 3 pods")
	k.reconcile()
	c, key := k.login()
	c.fill()
	storage := k.pod("storage-0")
	_, err := httpClient(time.Minute).Get("http://" + storage.ip + ":6200/healthcheck")
	require.Error(t, err)
	scaleUp(t, c)
	expire(t, c)
	c.checkDownloads()
	k.checkLogs(key)
}
