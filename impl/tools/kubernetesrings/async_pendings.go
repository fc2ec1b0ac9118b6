package kubernetesrings

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"apus/impl/client/backend"
	"apus/impl/cluster/reconcile"
	"apus/impl/ring"
)

const (
	reconTimeout = 10 * time.Second
	maxReconSize = 1 << 20
)

// updaterPass is the object-updater's last pass, from /recon/updater/object. It is zero if there
// has been none. /recon/async cannot be used, because nothing runs swift-recon-cron in the pods.
type updaterPass struct {
	End     float64 `json:"object_updater_last"`
	Seconds float64 `json:"object_updater_sweep"`
	Stats   struct {
		FailingContainers int `json:"failures_account_container_count"`
	} `json:"object_updater_stats"`
}

// checkAsyncPendings returns a reconcile.Wait unless a pod's object-updater has made a pass without
// failures that began after lastWrite. Async pendings are not replicated, so they are lost with
// the pod's volume.
func (u *updater) checkAsyncPendings(ctx context.Context, d *ring.Device, lastWrite time.Time) error {
	pass, err := u.queryUpdater(ctx, d.Addr())
	switch {
	case err != nil:
		return reconcile.Wait(fmt.Sprintf("%s may have async pendings: %v", d.IP, err))
	case pass.End-pass.Seconds < float64(lastWrite.Unix()):
		return reconcile.Wait(fmt.Sprintf("%s may have async pendings: its object-updater has not made a pass since the last change took effect", d.IP))
	case pass.Stats.FailingContainers > 0:
		return reconcile.Wait(fmt.Sprintf("%s still has async pendings for %d containers", d.IP, pass.Stats.FailingContainers))
	}
	return nil
}

func (u *updater) queryUpdater(ctx context.Context, addr string) (pass updaterPass, err error) {
	client := backend.New(u.host.NodeNet(), backend.Config{ConnTimeout: reconTimeout, NodeTimeout: reconTimeout})
	defer client.Close()
	resp, err := client.Do(ctx, &backend.Request{Method: http.MethodGet, Addr: addr, Path: "/recon/updater/object", Header: http.Header{}})
	if err != nil {
		return pass, err
	}
	if !resp.OK() {
		resp.Discard()
		return pass, fmt.Errorf("/recon/updater/object returned status %d", resp.Status)
	}
	text, err := resp.ReadAll(maxReconSize)
	if err == nil {
		err = json.Unmarshal(text, &pass)
	}
	return pass, err
}
