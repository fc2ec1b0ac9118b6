package kubernetes

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"helm.sh/helm/v4/pkg/chart/v2/lint"
	"helm.sh/helm/v4/pkg/chart/v2/lint/support"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"
)

const (
	anyImage     = "image: registry.example.com/apus:1"
	withKeystone = "auth: {type: keystone, keystone: {url: 'https://keystone.example.com/v3', region: one, password: 'p%ss: #1'}}"
)

func valueSets() map[string]string {
	return map[string]string{
		"defaults":                            "",
		"keystone":                            withKeystone,
		"encryption":                          "encryption: {enabled: true, existingSecret: keys}",
		"TLS":                                 withTLS("require"),
		"values of a release without nodeTLS": "nodeTLS: null",
		"minimal": `
rings: {replicas: 1}
storage: {replicas: 1, antiAffinity: preferred}
proxy: {replicas: 1}
s3: {enabled: false}
networkPolicy: false
podSecurityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}`,
		"everything": `
imagePullSecrets: [{name: registry}]
clusterDomain: example.org
existingHashSecret: hash
newStore: true
existingCAConfigMap: certificates
nodeTLS: {mode: connect, existingSecret: nodes}
rings: {nodes: 11, partPower: 14, resources: {limits: {memory: 1Gi}}}
storage: {replicas: 12, size: 1.5Ti, storageClassName: xfs, nodeSelector: {disks: "yes"}, tolerations: [{key: storage, operator: Exists}]}
proxy: {antiAffinity: required, service: {type: LoadBalancer, port: 80}, resources: {requests: {cpu: 0.5}}}
memcached: {servers: ["a:11211", "b:11211"]}
auth: {type: keystone, existingSecret: login, keystone: {url: "https://keystone.example.com/v3"}}
encryption: {enabled: true, keymaster: kms_keymaster, existingSecret: keys}
extraConfig: {proxy-server: "[DEFAULT]\nlog_level = DEBUG\n"}`,
	}
}

// This is "helm lint --strict".
func TestLint(t *testing.T) {
	for name, values := range valueSets() {
		for _, m := range lint.RunAll(chartDir, readValues(t, anyImage, values), namespace).Messages {
			require.Less(t, m.Severity, support.WarningSev, "%s: %v", name, m)
		}
	}
	messages := lint.RunAll(chartDir, readValues(t, "storage: {replica: 3}"), namespace).Messages
	require.True(t, slices.ContainsFunc(messages, func(m support.Message) bool { return m.Severity == support.ErrorSev }), "lint must check the schema")
}

// podTemplates returns the pods of all workloads, by the name of their component.
func podTemplates(o objects) map[string]*corev1.PodTemplateSpec {
	pods := map[string]*corev1.PodTemplateSpec{}
	for _, object := range o {
		name := strings.TrimPrefix(object.GetName(), prefix)
		switch w := object.(type) {
		case *appsv1.StatefulSet:
			pods[name] = &w.Spec.Template
		case *appsv1.Deployment:
			pods[name] = &w.Spec.Template
		case *batchv1.Job:
			pods["job"] = &w.Spec.Template
		case *batchv1.CronJob:
			pods["cronjob"] = &w.Spec.JobTemplate.Spec.Template
		}
	}
	return pods
}

func TestManifests(t *testing.T) {
	for name, values := range valueSets() {
		t.Run(name, func(t *testing.T) {
			o := mustRender(t, 1, nil, anyImage, values)
			for key, object := range o {
				require.Empty(t, validation.IsDNS1035Label(object.GetName()), key)
				require.Equal(t, namespace, object.GetNamespace(), key)
			}
			for _, m := range all[*corev1.ConfigMap](o) {
				for key, text := range m.Data {
					require.Empty(t, validation.IsConfigMapKey(key))
					require.NotRegexp(t, `password =|secrets =|fernet_key|hash_path|user_admin`, text, "secrets belong in Secrets")
				}
			}
			for component, pod := range podTemplates(o) {
				checkRestricted(t, component, &pod.Spec)
			}
			checkSelectors(t, o)
		})
	}
}

// checkRestricted checks the rules of the Pod Security Standard "restricted", and that each pod
// receives only the credentials that it needs.
func checkRestricted(t *testing.T, component string, pod *corev1.PodSpec) {
	require.True(t, *pod.SecurityContext.RunAsNonRoot)
	require.Equal(t, corev1.SeccompProfileTypeRuntimeDefault, pod.SecurityContext.SeccompProfile.Type)
	for _, c := range pod.Containers {
		require.False(t, *c.SecurityContext.AllowPrivilegeEscalation)
		require.True(t, *c.SecurityContext.ReadOnlyRootFilesystem)
		require.Equal(t, []corev1.Capability{"ALL"}, c.SecurityContext.Capabilities.Drop)
	}
	hasToken := pod.AutomountServiceAccountToken == nil || *pod.AutomountServiceAccountToken
	require.Equal(t, strings.HasSuffix(component, "job"), hasToken, component)
	if slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == "keymaster" }) {
		require.Contains(t, []string{"proxy", "expirer"}, component)
	}
}

// checkSelectors checks that each object selects the pods of its own component and no others.
func checkSelectors(t *testing.T, o objects) {
	for key, object := range o {
		var selector labels.Set
		switch s := object.(type) {
		case *corev1.Service:
			selector = s.Spec.Selector
		case *appsv1.StatefulSet:
			selector = s.Spec.Selector.MatchLabels
		case *appsv1.Deployment:
			selector = s.Spec.Selector.MatchLabels
		case *policyv1.PodDisruptionBudget:
			selector = s.Spec.Selector.MatchLabels
		case *networkingv1.NetworkPolicy:
			selector = s.Spec.PodSelector.MatchLabels
			for component, pod := range podTemplates(o) {
				require.Subset(t, pod.Labels, s.Spec.Ingress[0].From[0].PodSelector.MatchLabels, "%s must admit %s", key, component)
			}
		default:
			continue
		}
		for component, pod := range podTemplates(o) {
			require.Equal(t, object.GetName() == prefix+component, selector.AsSelector().Matches(labels.Set(pod.Labels)), "%s and %s", key, component)
		}
	}
}

// installed returns the objects of a cluster in which the release runs with four storage pods.
func installed(t *testing.T, values ...string) objects {
	o := mustRender(t, 1, nil, append(values, anyImage, fourPods)...)
	o.add(&corev1.PersistentVolumeClaim{ObjectMeta: named("data-" + prefix + "storage-0")})
	o.add(&corev1.ConfigMap{ObjectMeta: named(prefix + "rings"), Data: map[string]string{"pods": "4"}})
	return o
}

const fourPods = "storage: {replicas: 4}"

// The ring jobs restart the storage pods, except in a StatefulSet that an earlier chart has created.
func TestUpdateStrategy(t *testing.T) {
	strategy := func(o objects) *appsv1.StatefulSetUpdateStrategy {
		return &all[*appsv1.StatefulSet](o)[0].Spec.UpdateStrategy
	}
	old := installed(t)
	require.Equal(t, appsv1.OnDeleteStatefulSetStrategyType, strategy(old).Type)
	require.Equal(t, strategy(old), strategy(mustRender(t, 2, old, anyImage, fourPods)))
	strategy(old).Type = appsv1.RollingUpdateStatefulSetStrategyType
	require.Zero(t, *strategy(mustRender(t, 2, old, anyImage, fourPods)))
}

func TestUpgradeKeepsSecretsAndRings(t *testing.T) {
	old := installed(t)
	upgraded := mustRender(t, 2, old, anyImage, fourPods)
	require.Len(t, all[*corev1.Secret](upgraded), 4)
	require.ElementsMatch(t, all[*corev1.Secret](old), all[*corev1.Secret](upgraded))
	hash := "Secret/" + prefix + "hash"
	require.True(t, *upgraded[hash].(*corev1.Secret).Immutable)
	require.NotEqual(t, old[hash], installed(t)[hash], "each installation has its own")

	require.NotContains(t, upgraded, "ConfigMap/"+prefix+"rings")
	require.Contains(t, podTemplates(upgraded)["job"].Spec.Containers[0].Command, "--create=false")
	pods := []string{prefix + "storage-0", prefix + "storage-1", prefix + "storage-2", prefix + "storage-3"}
	var claims []string
	for _, pod := range pods {
		claims = append(claims, "data-"+pod)
	}
	require.Equal(t, []rbacv1.PolicyRule{
		{APIGroups: []string{""}, Resources: []string{"configmaps"}, ResourceNames: []string{prefix + "rings"}, Verbs: []string{"get", "patch"}},
		{APIGroups: []string{"apps"}, Resources: []string{"statefulsets"}, ResourceNames: []string{prefix + "storage"}, Verbs: []string{"get"}},
		{APIGroups: []string{""}, Resources: []string{"pods"}, ResourceNames: pods, Verbs: []string{"get"}},
		{APIGroups: []string{""}, Resources: []string{"pods/eviction"}, ResourceNames: pods, Verbs: []string{"create"}},
		{APIGroups: []string{""}, Resources: []string{"persistentvolumeclaims"}, ResourceNames: claims, Verbs: []string{"get", "patch"}},
	}, all[*rbacv1.Role](upgraded)[0].Rules)
	require.NotEqual(t, all[*batchv1.Job](old)[0].Name, all[*batchv1.Job](upgraded)[0].Name)
}

func TestIAM(t *testing.T) {
	const ownSecret = "auth: {existingSecret: login}\n"
	for values, want := range map[string]struct{ filter, secret bool }{
		"": {true, true}, withKeystone: {true, true}, "iam: null": {true, true},
		"iam: {enabled: false}": {}, "s3: {enabled: false}": {}, ownSecret: {}, ownSecret + "iam: null": {},
		ownSecret + "iam: {enabled: true}": {filter: true},
	} {
		o := mustRender(t, 1, nil, anyImage, values)
		conf := o["ConfigMap/"+prefix+"proxy"].(*corev1.ConfigMap).Data["proxy-server.conf.d_10-chart.conf"]
		require.Equal(t, want.filter, strings.Contains(conf, "auth iam staticweb "), values)
		require.Equal(t, want.filter, strings.Contains(conf, "\n[filter:iam]\nuse = egg:swift#iam"), values)
		require.Equal(t, want.secret, o["Secret/"+prefix+"iam"] != nil, values)
		require.Equal(t, want.secret, strings.Contains(podTemplates(o)["proxy"].String(), prefix+"iam"), values)
	}
	_, err := render(t, 1, nil, anyImage, "{iam: {enabled: true}, s3: {enabled: false}}")
	require.ErrorContains(t, err, "set s3.enabled")
}

func TestUpgradeRestartsAffectedPods(t *testing.T) {
	old := installed(t)
	for values, want := range map[string][]string{
		"":                       nil,
		"storage: {replicas: 5}": nil,
		"extraConfig: {object-server: '[DEFAULT]'}":                     {"storage"},
		"auth: {tempauth: {users: [{account: a, name: b, key: 'c%'}]}}": {"proxy"},
		"encryption: {enabled: true, existingSecret: keys}":             {"expirer", "proxy"},
	} {
		var restarted []string
		before, after := podTemplates(old), podTemplates(mustRender(t, 2, old, anyImage, fourPods, values))
		for _, component := range []string{"expirer", "memcached", "proxy", "storage"} {
			if before[component].String() != after[component].String() {
				restarted = append(restarted, component)
			}
		}
		require.Equal(t, want, restarted, values)
	}
}

func TestUpgradeRefusesToLoseData(t *testing.T) {
	old := installed(t)
	_, err := render(t, 2, old, anyImage, "storage: {replicas: 3}")
	require.ErrorContains(t, err, "4 storage pods hold data; keep storage.replicas at 4, set rings.nodes to 3")
	for _, lost := range []string{"Secret/" + prefix + "hash", "ConfigMap/" + prefix + "rings"} {
		left := maps.Clone(old)
		delete(left, lost)
		for _, revision := range []int{1, 2} {
			_, err := render(t, revision, left, anyImage, fourPods)
			require.ErrorContains(t, err, "storage volumes exist, but the "+strings.Replace(lost, "/", " ", 1)+" does not")
		}
	}
	delete(old, "ConfigMap/"+prefix+"rings")
	require.Contains(t, podTemplates(mustRender(t, 2, old, anyImage, "rings: {create: true}"))["job"].Spec.Containers[0].Command, "--create=true")
}

func TestInvalidValues(t *testing.T) {
	for values, want := range map[string]string{
		"image: ''":                   "set image",
		"storage: {replica: 3}":       "'replica' not allowed",
		"storage: {replicas: 2}":      "rings.replicas (3) <= rings.nodes (2)",
		"storage: {size: big}":        "/storage/size",
		"rings: {nodes: 4}":           "rings.nodes (4) <= storage.replicas (3)",
		"rings: {partPower: 15}":      "/rings/partPower",
		"nodeTLS: {mode: on}":         "/nodeTLS/mode",
		"existingHashSecret: hash":    "set newStore to true for a new store",
		"auth: {type: none}":          "/auth/type",
		"encryption: {enabled: true}": "needs encryption.existingSecret",

		"{existingHashSecret: hash, newStore: true}":                       "name a Secret in nodeTLS.existingSecret",
		"{existingHashSecret: hash, newStore: false, consistency: strong}": "consistency has no effect",
		"{consistency: strong, rings: {replicas: 2}}":                      "needs 3 replicas or a single storage pod",
		"auth: {type: keystone, existingSecret: login}":                    "needs auth.keystone.url",
		"auth: {type: keystone, keystone: {url: 'https://k/v3'}}":          "needs auth.keystone.password",
		`auth: {keystone: {password: "two\nlines"}}`:                       "/auth/keystone/password",
		"auth: {tempauth: {users: [{account: a_b, name: c}]}}":             "/auth/tempauth/users/0/account",
		"auth: {tempauth: {users: [{account: a, name: b, key: 'c d'}]}}":   "/auth/tempauth/users/0/key",
	} {
		_, err := render(t, 1, nil, anyImage, values)
		require.ErrorContains(t, err, want, values)
	}
}
