package kubernetes

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
)

const serviceDomain = namespace + ".svc.cluster.local"

// pod is a running pod, which has one container.
type pod struct {
	*container
	spec        *corev1.PodSpec
	dir, ip     string
	revision    string // of its template
	annotations map[string]string
	labels      map[string]string
}

// startPod does what the kubelet and the cluster's DNS server would. A pod of a StatefulSet has a
// subdomain.
func (c *cluster) startPod(name, subdomain string, template *corev1.PodTemplateSpec) *pod {
	t, spec := c.t, &template.Spec
	require.Len(t, spec.Containers, 1)
	main, user := spec.Containers[0], spec.SecurityContext
	p := &pod{spec: spec, dir: t.TempDir(), annotations: template.Annotations, labels: template.Labels}
	p.revision = revisionOf(template)
	args := []string{
		"--network", c.network, "--hostname", name, "--read-only", "--cap-drop=ALL", "--security-opt=no-new-privileges",
		"--dns=127.0.0.1", "--dns-search=.", // no query leaves the network
		fmt.Sprintf("--user=%d:%d", *user.RunAsUser, *user.RunAsGroup), fmt.Sprint("--group-add=", *user.FSGroup),
	}
	for _, s := range all[*corev1.Service](c.objects) {
		if !labels.SelectorFromSet(s.Spec.Selector).Matches(labels.Set(template.Labels)) {
			continue
		}
		args = append(args, "--network-alias", s.Name+"."+serviceDomain)
		if s.Spec.ClusterIP == corev1.ClusterIPNone && s.Name == subdomain {
			args = append(args, "--network-alias", name+"."+subdomain+"."+serviceDomain, "--domainname", subdomain+"."+serviceDomain)
		}
	}
	require.NoError(t, c.updateVolumes(p))
	for _, m := range main.VolumeMounts {
		dir := filepath.Join(p.dir, m.Name)
		if !slices.ContainsFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name }) {
			dir = c.claim(m.Name+"-"+name, *user.FSGroup)
		}
		args = append(args, "--mount", fmt.Sprintf("type=bind,source=%s,target=%s,readonly=%t", dir, m.MountPath, m.ReadOnly))
	}
	if spec.AutomountServiceAccountToken == nil {
		require.Contains(t, c.objects, "ServiceAccount/"+spec.ServiceAccountName)
		project(t, p.dir+"/account", c.api.Files, 0o644, *user.FSGroup)
		args = append(args, "--volume", p.dir+"/account:/var/run/secrets/kubernetes.io/serviceaccount:ro")
	}
	variables := strings.NewReplacer("$(KUBERNETES_SERVICE_HOST)", c.gateway, "$(KUBERNETES_SERVICE_PORT)", c.apiPort)
	args = append(args, "--entrypoint", main.Command[0], main.Image)
	for _, arg := range main.Command[1:] {
		args = append(args, variables.Replace(arg))
	}
	p.container = startContainer(t, name, args...)
	p.ip = p.inspect("range .NetworkSettings.Networks}}{{.IPAddress}}{{end")
	return p
}

// revisionOf returns a name that changes with the template.
func revisionOf(template *corev1.PodTemplateSpec) string {
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(template.String())))
}

const claims = "persistentvolumeclaims"

// claim returns the directory of a persistent volume claim, which it creates if necessary.
func (c *cluster) claim(name string, group int64) string {
	if c.workloads.get(claims, name) == nil {
		claim := &corev1.PersistentVolumeClaim{ObjectMeta: named(name)}
		c.objects.add(claim)
		c.workloads.put(claims, claim)
	}
	dir := filepath.Join(c.volumes, name)
	makeWritable(c.t, dir, group)
	return dir
}

func makeWritable(t *testing.T, dir string, group int64) {
	require.NoError(t, os.MkdirAll(dir, 0o755))
	require.NoError(t, os.Chown(dir, 0, int(group)))
	require.NoError(t, os.Chmod(dir, 0o775|os.ModeSetgid))
}

// updateVolumes writes the current content of a pod's volumes. It fails, as the kubelet does, if an
// object or a key is missing.
func (c *cluster) updateVolumes(p *pod) error {
	group := *p.spec.SecurityContext.FSGroup
	for _, v := range p.spec.Volumes {
		dir := filepath.Join(p.dir, v.Name)
		if v.EmptyDir != nil {
			makeWritable(c.t, dir, group)
			continue
		}
		files, mode, err := c.readVolume(v, p.annotations)
		if err != nil {
			return err
		}
		project(c.t, dir, files, mode, group)
	}
	return nil
}

// readVolume returns the files of a volume that is not an emptyDir, in a pod with the given annotations.
func (c *cluster) readVolume(v corev1.Volume, annotations map[string]string) (files map[string][]byte, mode int32, err error) {
	files = map[string][]byte{}
	switch {
	case v.ConfigMap != nil:
		return files, 0o644, c.readKeys(files, "ConfigMap/"+v.ConfigMap.Name, v.ConfigMap.Items)
	case v.Secret != nil:
		return files, *v.Secret.DefaultMode, c.readKeys(files, "Secret/"+v.Secret.SecretName, v.Secret.Items)
	}
	for _, s := range v.Projected.Sources {
		switch {
		case s.Secret != nil:
			err = cmp.Or(err, c.readKeys(files, "Secret/"+s.Secret.Name, s.Secret.Items))
		case s.ConfigMap != nil:
			err = cmp.Or(err, c.readKeys(files, "ConfigMap/"+s.ConfigMap.Name, s.ConfigMap.Items))
		default:
			for _, item := range s.DownwardAPI.Items {
				key := strings.TrimSuffix(strings.TrimPrefix(item.FieldRef.FieldPath, "metadata.annotations['"), "']")
				files[item.Path] = []byte(annotations[key])
			}
		}
	}
	return files, *v.Projected.DefaultMode, err
}

// readKeys adds the given keys of a ConfigMap or Secret to files, or all if there are none.
func (c *cluster) readKeys(files map[string][]byte, object string, items []corev1.KeyToPath) error {
	data := map[string][]byte{}
	switch o := c.objects[object].(type) {
	case *corev1.Secret:
		data = o.Data
	case *corev1.ConfigMap:
		maps.Copy(data, o.BinaryData)
		for key, text := range o.Data {
			data[key] = []byte(text)
		}
	default:
		return fmt.Errorf("%s not found", object)
	}
	if len(items) == 0 {
		maps.Copy(files, data)
	}
	for _, item := range items {
		text, ok := data[item.Key]
		if !ok {
			return fmt.Errorf("%s has no key %s", object, item.Key)
		}
		files[item.Path] = text
	}
	return nil
}

// project replaces the files of a volume atomically, in the kubelet's layout: each top-level name is
// a link through the link ..data into a hidden directory.
func project(t *testing.T, dir string, files map[string][]byte, mode int32, group int64) {
	version := fmt.Sprint("..", time.Now().UnixNano())
	for name, text := range files {
		file := filepath.Join(dir, version, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
		require.NoError(t, os.WriteFile(file, text, os.FileMode(mode)))
		require.NoError(t, os.Chown(file, 0, int(group)))
		top, _, _ := strings.Cut(name, "/")
		if err := os.Symlink("..data/"+top, filepath.Join(dir, top)); !os.IsExist(err) {
			require.NoError(t, err)
		}
	}
	require.NoError(t, os.Symlink(version, dir+"/..data_tmp"))
	require.NoError(t, os.Rename(dir+"/..data_tmp", dir+"/..data"))
}

// address returns the address of a named port of the pod.
func (p *pod) address(port intstr.IntOrString) string {
	ports := p.spec.Containers[0].Ports
	i := slices.IndexFunc(ports, func(c corev1.ContainerPort) bool { return c.Name == port.StrVal })
	require.GreaterOrEqual(p.t, i, 0, "%s has no port %s", p.name, &port)
	return net.JoinHostPort(p.ip, fmt.Sprint(ports[i].ContainerPort))
}

func (p *pod) passes(probe *corev1.Probe) bool {
	timeout := time.Duration(cmp.Or(probe.TimeoutSeconds, 1)) * time.Second
	if probe.TCPSocket != nil {
		conn, err := net.DialTimeout("tcp", p.address(probe.TCPSocket.Port), timeout)
		return err == nil && conn.Close() == nil
	}
	resp, err := httpClient(timeout).Get("http://" + p.address(probe.HTTPGet.Port) + probe.HTTPGet.Path)
	return err == nil && resp.Body.Close() == nil && resp.StatusCode < http.StatusBadRequest
}

// awaitProbes gives each probe of the pod as long to succeed as its failure threshold allows.
func (p *pod) awaitProbes() {
	c := p.spec.Containers[0]
	for _, probe := range []*corev1.Probe{c.StartupProbe, c.ReadinessProbe, c.LivenessProbe} {
		if probe == nil {
			continue
		}
		limit := time.Duration(cmp.Or(probe.PeriodSeconds, 10)*cmp.Or(probe.FailureThreshold, 3)) * time.Second
		await(p.t, "a probe of "+p.name, limit, func() bool {
			require.Equal(p.t, "running", p.inspect(".State.Status"), p.name)
			return p.passes(probe)
		})
	}
}

// terminate deletes the pod, which must exit cleanly within its grace period.
func (p *pod) terminate() {
	grace := int64(corev1.DefaultTerminationGracePeriodSeconds)
	if p.spec.TerminationGracePeriodSeconds != nil {
		grace = *p.spec.TerminationGracePeriodSeconds
	}
	require.Equal(p.t, "running", p.inspect(".State.Status"), p.name)
	docker(p.t, "stop", "-t", fmt.Sprint(grace), p.id)
	require.Equal(p.t, "0", p.inspect(".State.ExitCode"), p.name)
	p.remove()
}

func httpClient(timeout time.Duration) *http.Client {
	return &http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
}
