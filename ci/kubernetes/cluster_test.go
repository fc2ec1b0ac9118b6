package kubernetes

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"

	"apus/impl/tools/kubernetesrings/apitest"
)

// cluster stands in for a Kubernetes cluster with one release of the chart. Its pods are on a
// Docker network without a route to the outside.
type cluster struct {
	t                *testing.T
	values           []string // of every revision
	revision         int
	objects, release objects // all objects, and those of the last revision
	pods             map[string]*pod
	volumes          string // the directory of the persistent volumes

	network, gateway, apiPort string
	api                       *apitest.Server
	role                      atomic.Pointer[rbacv1.Role]
}

// quickValues make the daemons act within seconds. The user does not exist in the image.
const quickValues = `
rings: {partPower: 4, minPartHours: 0, propagationSeconds: 15}
proxy: {replicas: 1}
podSecurityContext: {runAsUser: 1000650000, runAsGroup: 0, fsGroup: 1000650000}
extraConfig:
  account-server: &quick "[DEFAULT]\ninterval = 5\n"
  container-server: *quick
  object-server: *quick
  object-expirer: *quick
  proxy-server: "[app:proxy-server]\nerror_suppression_interval = 5\n"
`

func newCluster(t *testing.T, built images) *cluster {
	c := &cluster{t: t, objects: objects{}, pods: map[string]*pod{}, volumes: t.TempDir()}
	c.values = []string{quickValues, fmt.Sprintf("{image: %q, memcached: {image: %q}}", built.apus, built.memcached)}
	c.network = docker(t, "network", "create", "--internal", uniqueName())
	t.Cleanup(func() { docker(t, "network", "rm", c.network) })
	c.gateway = docker(t, "network", "inspect", "--format", "{{(index .IPAM.Config 0).Gateway}}", c.network)
	ln := c.listen()
	c.apiPort = fmt.Sprint(ln.Addr().(*net.TCPAddr).Port)
	api, stop := apitest.Start(t, ln, func(verb, name string) bool {
		return slices.ContainsFunc(c.role.Load().Rules, func(r rbacv1.PolicyRule) bool {
			return slices.Contains(r.Resources, "configmaps") && slices.Contains(r.Verbs, verb) &&
				(len(r.ResourceNames) == 0 || slices.Contains(r.ResourceNames, name))
		})
	})
	t.Cleanup(stop)
	c.api = api
	api.Workloads = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "{}") // a StatefulSet that the jobs leave alone, because the test restarts the pods
	})
	return c
}

// listen opens a port of the test process that the pods can reach.
func (c *cluster) listen() net.Listener {
	require.NotEmpty(c.t, c.gateway)
	ln, err := net.Listen("tcp", net.JoinHostPort(c.gateway, "0"))
	require.NoError(c.t, err)
	return ln
}

// apply stores the objects of the next revision, as "helm upgrade --install" does.
func (c *cluster) apply(values ...string) error {
	rendered, err := render(c.t, c.revision+1, c.objects, slices.Concat(c.values, values)...)
	if err != nil {
		return err
	}
	c.revision, c.release = c.revision+1, rendered
	maps.Copy(c.objects, rendered)
	binding := all[*rbacv1.RoleBinding](rendered)[0]
	require.Equal(c.t, podTemplates(rendered)["job"].Spec.ServiceAccountName, binding.Subjects[0].Name)
	c.role.Store(rendered["Role/"+binding.RoleRef.Name].(*rbacv1.Role))
	return nil
}

// runJob runs "job" or "cronjob", and passes the resulting rings to the pods.
func (c *cluster) runJob(kind string) (output string) {
	p := c.startPod(kind, "", podTemplates(c.release)[kind])
	code, output := p.wait()
	require.Equal(c.t, "0", code, output)
	p.remove()
	m, ok := c.api.Get(prefix + "rings")
	require.True(c.t, ok, output)
	c.objects.add(&corev1.ConfigMap{ObjectMeta: named(m.Metadata.Name), Data: m.Data, BinaryData: m.BinaryData})
	for _, p := range c.pods {
		require.NoError(c.t, c.updateVolumes(p))
	}
	return output
}

// reconcile starts and deletes pods until the workloads have their replicas, and waits until
// they are ready. Deployments come first, so they take over any addresses that are free.
func (c *cluster) reconcile() {
	wanted := map[string]bool{}
	scale := func(workload, subdomain string, replicas int32, template *corev1.PodTemplateSpec) {
		for i := range replicas {
			name := fmt.Sprint(workload, "-", i)
			if wanted[name] = true; c.pods[name] == nil {
				c.pods[name] = c.startPod(name, subdomain, template)
			}
		}
	}
	for _, d := range all[*appsv1.Deployment](c.release) {
		scale(d.Name, "", *d.Spec.Replicas, &d.Spec.Template)
	}
	for _, s := range all[*appsv1.StatefulSet](c.release) {
		scale(s.Name, s.Spec.ServiceName, *s.Spec.Replicas, &s.Spec.Template)
	}
	for name, p := range c.pods {
		if wanted[name] {
			p.awaitProbes()
		} else {
			c.deletePod(p)
		}
	}
}

func (c *cluster) pod(name string) *pod { return c.pods[prefix+name] }

func (c *cluster) deletePod(p *pod) {
	p.terminate()
	delete(c.pods, p.name)
}
