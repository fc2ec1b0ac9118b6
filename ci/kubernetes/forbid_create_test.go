package kubernetes

import (
	"testing"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	rbacv1 "k8s.io/api/rbac/v1"
)

func TestForbidCreate(t *testing.T) {
	first := mustRender(t, 1, nil, anyImage)
	require.Contains(t, podTemplates(first)["job"].Spec.Containers[0].Command, "--create=true")
	later := mustRender(t, 1, nil, anyImage, "rings: {forbidCreate: true}")
	require.Contains(t, podTemplates(later)["job"].Spec.Containers[0].Command, "--create=false")
	require.Len(t, all[*rbacv1.Role](later)[0].Rules, len(all[*rbacv1.Role](first)[0].Rules)-1)
	require.NotEqual(t, all[*batchv1.Job](first)[0].Name, all[*batchv1.Job](later)[0].Name)
	mustRender(t, 1, nil, anyImage, "rings: {forbidCreate: null}") // as with --reuse-values
	_, err := render(t, 1, nil, anyImage, "rings: {forbidCreate: true, create: true}")
	require.ErrorContains(t, err, "must not both be set")
}
