package kubernetesrings

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
)

// usedAnnotation marks the claim of a volume that has been given rings. New rings would not find its data.
// The claims outlast the pods and the ConfigMap, and are the only evidence that a tool without lookups leaves.
const usedAnnotation = "apus/has-rings"

// claim holds the fields of a PersistentVolumeClaim that the command uses.
type claim struct {
	Metadata struct {
		Annotations map[string]string `json:"annotations"`
	} `json:"metadata"`
}

// claims returns the names of the storage pods' claims that exist, according to whether they are marked.
func (u *updater) claims(ctx context.Context) (marked, unmarked []string, err error) {
	if u.statefulSet == "" {
		return nil, nil, nil
	}
	for ordinal := range u.pods {
		var c claim
		name := fmt.Sprint("data-", u.statefulSet, "-", ordinal)
		switch found, err := u.api.read(ctx, "api/v1", "persistentvolumeclaims", name, &c); {
		case err != nil:
			return nil, nil, err
		case !found:
		case c.Metadata.Annotations[usedAnnotation] != "":
			marked = append(marked, name)
		default:
			unmarked = append(unmarked, name)
		}
	}
	return marked, unmarked, nil
}

// checkNewVolumes refuses new rings if a volume has had others.
func (u *updater) checkNewVolumes(ctx context.Context) error {
	marked, _, err := u.claims(ctx)
	if err != nil || len(marked) == 0 {
		return err
	}
	if stored, err := u.api.get(ctx); err == nil && stored != nil {
		return errConflict
	}
	return fmt.Errorf("the ConfigMap %s does not exist, but the volume %s has had rings; restore the ConfigMap from a backup or, "+
		"if the volumes have never held data, remove the annotation %s from their claims", u.configMap, marked[0], usedAnnotation)
}

// markVolumes marks the claims, provided that there are rings.
func (u *updater) markVolumes(ctx context.Context) error {
	_, unmarked, err := u.claims(ctx)
	if err != nil || len(unmarked) == 0 {
		return err
	}
	if stored, err := u.api.get(ctx); stored == nil {
		return err
	}
	var patch claim
	patch.Metadata.Annotations = map[string]string{usedAnnotation: "true"}
	request, err := json.Marshal(patch)
	if err != nil {
		return err
	}
	for _, name := range unmarked {
		target := u.api.url("api/v1", "persistentvolumeclaims/"+url.PathEscape(name))
		status, body, err := u.api.send(ctx, http.MethodPatch, target, "application/merge-patch+json", request)
		if err != nil {
			return err
		}
		if status/100 != 2 && status != http.StatusNotFound {
			return refused("annotate persistentvolumeclaims/"+name, status, body)
		}
	}
	return nil
}
