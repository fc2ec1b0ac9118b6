package kubernetes

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	chartv2 "helm.sh/helm/v4/pkg/chart/v2"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"apus/impl/tools/kubernetesrings/apitest"
)

// cluster stands in for a Kubernetes cluster with one release of the chart. Its pods are on a
// Docker network without a route to the outside.
type cluster struct {
	t                *testing.T
	chart            *chartv2.Chart
	values           []string // of every revision
	revision         int
	objects, release objects // all objects, and those of the last revision
	pods             map[string]*pod
	volumes          string // the directory of the persistent volumes

	network, gateway, apiPort string
	api                       *apitest.Server
	workloads                 *workloads
	role                      atomic.Pointer[rbacv1.Role]
	proxies                   atomic.Pointer[[]string] // the addresses behind the proxies' Service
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
	c := &cluster{t: t, chart: loadChart(t, chartDir), objects: objects{}, pods: map[string]*pod{}, volumes: t.TempDir()}
	c.values = []string{quickValues, fmt.Sprintf("{image: %q, memcached: {image: %q}}", built.apus, built.memcached)}
	c.network = docker(t, "network", "create", "--internal", uniqueName())
	t.Cleanup(func() { docker(t, "network", "rm", c.network) })
	c.gateway = docker(t, "network", "inspect", "--format", "{{(index .IPAM.Config 0).Gateway}}", c.network)
	ln := c.listen()
	c.apiPort = fmt.Sprint(ln.Addr().(*net.TCPAddr).Port)
	api, stop := apitest.Start(t, ln, func(verb, name string) bool { return c.allows(verb, "configmaps", name) })
	t.Cleanup(stop)
	c.workloads = &workloads{allows: c.allows, evicted: make(chan string, 10), objects: map[string]metav1.Object{}}
	c.api, api.Workloads = api, c.workloads
	return c
}

// allows reports whether the Role of the ring jobs allows a request.
func (c *cluster) allows(verb, resource, name string) bool {
	return slices.ContainsFunc(c.role.Load().Rules, func(r rbacv1.PolicyRule) bool {
		coversName := len(r.ResourceNames) == 0 || slices.Contains(r.ResourceNames, name)
		return slices.Contains(r.Resources, resource) && slices.Contains(r.Verbs, verb) && coversName
	})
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
	rendered, err := renderChart(c.t, c.chart, c.revision+1, c.objects, slices.Concat(c.values, values)...)
	if err != nil {
		return err
	}
	c.revision, c.release = c.revision+1, rendered
	maps.Copy(c.objects, rendered)
	binding := all[*rbacv1.RoleBinding](rendered)[0]
	require.Equal(c.t, podTemplates(rendered)["job"].Spec.ServiceAccountName, binding.Subjects[0].Name)
	c.role.Store(rendered["Role/"+binding.RoleRef.Name].(*rbacv1.Role))
	set := all[*appsv1.StatefulSet](rendered)[0].DeepCopy()
	set.Status.UpdateRevision = revisionOf(&set.Spec.Template)
	c.workloads.put("statefulsets", set)
	c.updateAllVolumes()
	return nil
}

func (c *cluster) updateAllVolumes() {
	for _, p := range c.pods {
		require.NoError(c.t, c.updateVolumes(p))
	}
}

// runJob runs "job" or "cronjob". It replaces the pods that the job evicts, and passes the resulting rings to all pods.
func (c *cluster) runJob(kind string) (output string) {
	p := c.startPod(kind, "", podTemplates(c.release)[kind])
	for p.inspect(".State.Status") == "running" || len(c.workloads.evicted) > 0 {
		select {
		case name := <-c.workloads.evicted:
			c.deletePod(c.pods[name])
			require.Empty(c.t, c.workloads.evicted, "the job has evicted a second pod while %s was down", name)
			c.reconcile()
		case <-time.After(time.Second):
		}
	}
	code, output := p.wait()
	require.Equal(c.t, "0", code, output)
	p.remove()
	m, ok := c.api.Get(prefix + "rings")
	require.True(c.t, ok, output)
	c.objects.add(&corev1.ConfigMap{ObjectMeta: named(m.Metadata.Name), Data: m.Data, BinaryData: m.BinaryData})
	c.updateAllVolumes()
	return output
}

// reconcile starts and deletes pods until the workloads have their replicas, and waits until
// they are ready. Deployments come first, so they take over any addresses that are free. Their
// outdated pods are replaced one at a time. Those of the StatefulSet are left to the ring jobs.
func (c *cluster) reconcile() {
	wanted := map[string]bool{}
	var started []*pod
	scale := func(workload, subdomain string, replicas int32, template *corev1.PodTemplateSpec) {
		for i := range replicas {
			name := fmt.Sprint(workload, "-", i)
			if wanted[name] = true; c.pods[name] == nil {
				started = append(started, c.startPod(name, subdomain, template))
			}
		}
	}
	for _, d := range all[*appsv1.Deployment](c.release) {
		scale(d.Name, "", *d.Spec.Replicas, &d.Spec.Template)
	}
	for _, s := range all[*appsv1.StatefulSet](c.release) {
		scale(s.Name, s.Spec.ServiceName, *s.Spec.Replicas, &s.Spec.Template)
	}
	for _, p := range slices.Backward(started) { // a proxy is not ready before the storage pods
		c.addPod(p)
	}
	for name, p := range c.pods {
		if !wanted[name] {
			c.deletePod(p)
			continue
		}
		p.awaitProbes()
	}
	for _, d := range all[*appsv1.Deployment](c.release) {
		c.rollOut(d)
	}
}

// rollOut replaces each outdated pod of a Deployment once its successor is ready.
func (c *cluster) rollOut(d *appsv1.Deployment) {
	for i := range *d.Spec.Replicas {
		old := c.pods[fmt.Sprint(d.Name, "-", i)]
		if old.revision == revisionOf(&d.Spec.Template) {
			continue
		}
		c.addPod(c.startPod(old.name, "", &d.Spec.Template))
		old.terminate()
	}
}

func (c *cluster) pod(name string) *pod { return c.pods[prefix+name] }

// addPod waits until a pod is ready, and then shows it to Helm, the ring jobs and the clients.
func (c *cluster) addPod(p *pod) {
	p.awaitProbes()
	c.pods[p.name] = p
	object := &corev1.Pod{ObjectMeta: named(p.name)}
	object.UID, object.Annotations = types.UID(p.id), p.annotations
	object.Labels = labels.Merge(p.labels, labels.Set{appsv1.ControllerRevisionHashLabelKey: p.revision})
	object.Status.Phase = corev1.PodRunning
	object.Status.Conditions = []corev1.PodCondition{
		{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.Now()},
	}
	c.objects.add(object)
	c.workloads.put("pods", object)
	c.updateService()
}

func (c *cluster) deletePod(p *pod) {
	delete(c.pods, p.name)
	delete(c.objects, "Pod/"+p.name)
	c.workloads.delete("pods", p.name)
	c.updateService()
	p.terminate()
}

// updateService points the proxies' Service to the pods that it selects.
func (c *cluster) updateService() {
	service := c.objects["Service/"+prefix+"proxy"].(*corev1.Service)
	var addresses []string
	for _, p := range c.pods {
		if labels.SelectorFromSet(service.Spec.Selector).Matches(labels.Set(p.labels)) {
			addresses = append(addresses, p.address(service.Spec.Ports[0].TargetPort))
		}
	}
	c.proxies.Store(&addresses)
}
