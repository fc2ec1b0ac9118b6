package kubernetes

import (
	"encoding/json"
	"maps"
	"net/http"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// workloads is the part of the API server that has the StatefulSet, its pods and their claims.
type workloads struct {
	allows  func(verb, resource, name string) bool
	evicted chan string // the names of pods that the kubelet has yet to stop

	mu      sync.Mutex
	objects map[string]metav1.Object // by "resource/name"
}

func (s *workloads) put(resource string, object metav1.Object) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[resource+"/"+object.GetName()] = object
}

func (s *workloads) get(resource, name string) metav1.Object {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.objects[resource+"/"+name]
}

func (s *workloads) delete(resource, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.objects, resource+"/"+name)
}

func (s *workloads) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	status, object := s.handle(r)
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(object) // the client may be gone
}

func (s *workloads) handle(r *http.Request) (status int, _ metav1.Object) {
	_, path, _ := strings.Cut(r.URL.Path, "/namespaces/"+namespace+"/")
	resource, name, _ := strings.Cut(path, "/")
	name, isEviction := strings.CutSuffix(name, "/eviction")
	object := s.get(resource, name)
	if isEviction {
		resource += "/eviction"
	}
	verb := map[string]string{"GET": "get", "POST": "create", "PATCH": "patch"}[r.Method]
	switch {
	case !s.allows(verb, resource, name):
		return http.StatusForbidden, nil
	case object == nil:
		return http.StatusNotFound, nil
	case verb == "get":
		return http.StatusOK, object
	case isEviction:
		s.delete("pods", name)
		s.evicted <- name
		return http.StatusCreated, nil
	}
	var patch corev1.PersistentVolumeClaim
	if err := json.NewDecoder(r.Body).Decode(&patch); err != nil {
		return http.StatusBadRequest, nil
	}
	claim := object.(*corev1.PersistentVolumeClaim).DeepCopy()
	claim.Annotations = map[string]string{}
	maps.Copy(claim.Annotations, object.GetAnnotations())
	maps.Copy(claim.Annotations, patch.Annotations)
	s.put(resource, claim)
	return http.StatusOK, claim
}
