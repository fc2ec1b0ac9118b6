package kubernetesrings

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"apus/impl/cluster/reconcile"
)

// statefulSet holds the fields of a Kubernetes StatefulSet that the command uses.
type statefulSet struct {
	Metadata struct{ Generation int64 }
	Spec     struct {
		Replicas        int
		MinReadySeconds int
		UpdateStrategy  struct{ Type string }
	}
	Status struct {
		ObservedGeneration int64
		UpdateRevision     string
	}
}

// pod holds the fields of a Kubernetes Pod that the command uses. A missing pod has only a name.
type pod struct {
	Metadata struct {
		Name, UID         string
		Labels            map[string]string
		DeletionTimestamp *time.Time
	}
	Status struct {
		Conditions []struct {
			Type, Status       string
			LastTransitionTime time.Time
		}
	}
}

// isRestarting reports whether the pod is terminating, or has not been created again yet.
func (p *pod) isRestarting() bool { return p.Metadata.UID == "" || p.Metadata.DeletionTimestamp != nil }

// readySince returns when the pod became ready. ok is false if it is not ready.
func (p *pod) readySince() (t time.Time, ok bool) {
	for _, c := range p.Status.Conditions {
		if c.Type == "Ready" && c.Status == "True" && !p.isRestarting() {
			return c.LastTransitionTime, true
		}
	}
	return t, false
}

// nextRestart returns the pod to restart now, or nil if every pod has the set's latest revision.
// A pod that serves is restarted only while all pods have been ready for minReadySeconds. One that
// is not ready may be restarted at any time, so that an update can repair it.
func nextRestart(set *statefulSet, pods []*pod, now time.Time) (*pod, error) {
	var next, unavailable *pod
	for _, p := range pods {
		since, ready := p.readySince()
		if !ready || now.Sub(since) < time.Duration(set.Spec.MinReadySeconds)*time.Second {
			unavailable = p
		}
		if p.isRestarting() || p.Metadata.Labels["controller-revision-hash"] == set.Status.UpdateRevision {
			continue
		}
		if next = p; !ready && !slices.ContainsFunc(pods, (*pod).isRestarting) {
			return p, nil
		}
	}
	if next != nil && unavailable != nil {
		return nil, reconcile.Wait(fmt.Sprintf("%s needs a restart, but %s has not been ready for %d s",
			next.Metadata.Name, unavailable.Metadata.Name, set.Spec.MinReadySeconds))
	}
	return next, nil
}

// restartOne restarts the next outdated pod of the StatefulSet. It reports whether there was one.
func (u *updater) restartOne(ctx context.Context) (restarted bool, err error) {
	var set statefulSet
	switch found, err := u.api.read(ctx, "apis/apps/v1", "statefulsets", u.statefulSet, &set); {
	case err != nil:
		return false, err
	case !found || set.Status.ObservedGeneration < set.Metadata.Generation:
		return false, reconcile.Wait("Kubernetes has not yet processed the StatefulSet " + u.statefulSet)
	case set.Spec.UpdateStrategy.Type != "OnDelete":
		return false, nil // Kubernetes restarts the pods
	}
	pods := make([]*pod, set.Spec.Replicas)
	for i := range pods {
		pods[i] = new(pod)
		pods[i].Metadata.Name = fmt.Sprint(u.statefulSet, "-", i)
		if _, err := u.api.read(ctx, "api/v1", "pods", pods[i].Metadata.Name, pods[i]); err != nil {
			return false, err
		}
	}
	p, err := nextRestart(&set, pods, u.host.Clock.Now())
	if p == nil {
		return false, err
	}
	if err := u.api.evict(ctx, p); err != nil {
		return false, err
	}
	fmt.Fprintf(u.out, "Restarting %s.\n", p.Metadata.Name)
	return true, nil
}

// evict deletes a pod unless it has been replaced since it was read, or its disruption budget
// forbids that. The budget also orders the restart with node drains and with other runs.
func (c *client) evict(ctx context.Context, p *pod) error {
	type object = map[string]any
	name := p.Metadata.Name
	request, err := json.Marshal(object{
		"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": name},
		"deleteOptions": object{"preconditions": object{"uid": p.Metadata.UID}},
	})
	if err != nil {
		return err
	}
	status, body, err := c.send(ctx, http.MethodPost, c.url("api/v1", "pods/"+url.PathEscape(name)+"/eviction"), "application/json", request)
	switch {
	case err != nil || status/100 == 2:
		return err
	case status == http.StatusTooManyRequests:
		return reconcile.Wait("the disruption budget does not allow a restart of " + name)
	case status == http.StatusNotFound || status == http.StatusConflict:
		return reconcile.Wait(name + " has been restarted meanwhile")
	}
	return refused("evict pods/"+name, status, body)
}
