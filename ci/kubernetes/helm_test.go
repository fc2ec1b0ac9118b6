package kubernetes

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	chartv2 "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes/scheme"

	"apus/impl/tools/kubernetesrings/apitest"
)

const (
	chartDir    = "../package/chart"
	releaseName = "store"
	prefix      = releaseName + "-apus-"
	namespace   = apitest.Namespace
)

// objects holds Kubernetes objects by "Kind/name".
type objects map[string]metav1.Object

func (o objects) add(object metav1.Object) {
	o[reflect.TypeOf(object).Elem().Name()+"/"+object.GetName()] = object
}

// all returns the objects of type T.
func all[T metav1.Object](o objects) (found []T) {
	for _, object := range o {
		if typed, ok := object.(T); ok {
			found = append(found, typed)
		}
	}
	return found
}

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Name: name, Namespace: namespace} }

func secret(name, key, text string) *corev1.Secret {
	return &corev1.Secret{ObjectMeta: named(name), Data: map[string][]byte{key: []byte(text)}}
}

// GetClientFor makes the objects visible to the template function lookup.
func (o objects) GetClientFor(_, kind string) (dynamic.NamespaceableResourceInterface, bool, error) {
	return lookupClient{objects: o, kind: kind}, true, nil
}

type lookupClient struct {
	dynamic.NamespaceableResourceInterface
	objects         objects
	kind, namespace string
}

func (c lookupClient) Namespace(name string) dynamic.ResourceInterface {
	c.namespace = name
	return c
}

func (c lookupClient) Get(_ context.Context, name string, _ metav1.GetOptions, _ ...string) (*unstructured.Unstructured, error) {
	object := c.objects[c.kind+"/"+name]
	if object == nil || c.namespace != namespace {
		return nil, apierrors.NewNotFound(schema.GroupResource{Resource: c.kind}, name)
	}
	text, err := json.Marshal(object)
	if err != nil {
		return nil, err
	}
	var found unstructured.Unstructured
	return &found, json.Unmarshal(text, &found.Object)
}

func (c lookupClient) List(ctx context.Context, _ metav1.ListOptions) (*unstructured.UnstructuredList, error) {
	var list unstructured.UnstructuredList
	for key := range c.objects {
		if name, ok := strings.CutPrefix(key, c.kind+"/"); ok {
			item, err := c.Get(ctx, name, metav1.GetOptions{})
			if err != nil {
				return nil, err
			}
			list.Items = append(list.Items, *item)
		}
	}
	return &list, nil
}

// readValues merges YAML texts as repeated --values options do.
func readValues(t *testing.T, texts ...string) map[string]any {
	merged := map[string]any{}
	for _, text := range texts {
		values, err := loader.LoadValues(strings.NewReader(text))
		require.NoError(t, err)
		merged = loader.MergeMaps(merged, values)
	}
	return merged
}

func loadChart(t *testing.T, dir string) *chartv2.Chart {
	chart, err := loader.Load(dir)
	require.NoError(t, err)
	return chart
}

// render is renderChart for the chart of the working tree.
func render(t *testing.T, revision int, existing objects, values ...string) (objects, error) {
	return renderChart(t, loadChart(t, chartDir), revision, existing, values...)
}

// renderChart renders a revision of the release in a cluster that has the existing objects. With none,
// that is what "helm template" does. Unknown and duplicate fields fail the test.
func renderChart(t *testing.T, chart *chartv2.Chart, revision int, existing objects, values ...string) (objects, error) {
	release := common.ReleaseOptions{Name: releaseName, Namespace: namespace, Revision: revision, IsInstall: revision == 1, IsUpgrade: revision > 1}
	top, err := util.ToRenderValues(chart, readValues(t, values...), release, nil)
	if err != nil {
		return nil, err
	}
	files, err := engine.RenderWithClientProvider(chart, top, existing)
	if err != nil {
		return nil, err
	}
	decoder := serializer.NewCodecFactory(scheme.Scheme, serializer.EnableStrict).UniversalDeserializer()
	rendered := objects{}
	for name, text := range files {
		for r := yaml.NewYAMLReader(bufio.NewReader(strings.NewReader(text))); strings.HasSuffix(name, ".yaml"); {
			document, err := r.Read()
			if err == io.EOF {
				break
			}
			require.NoError(t, err)
			if strings.Trim(string(document), "-\n") == "" {
				continue
			}
			object, _, err := decoder.Decode(document, nil, nil)
			require.NoError(t, err, "%s:\n%s", name, document)
			rendered.add(object.(metav1.Object))
		}
	}
	return rendered, nil
}

func mustRender(t *testing.T, revision int, existing objects, values ...string) objects {
	rendered, err := render(t, revision, existing, values...)
	require.NoError(t, err)
	return rendered
}
