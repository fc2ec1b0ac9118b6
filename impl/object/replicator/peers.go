package replicator

import (
	"context"
	"errors"

	"apus/impl/lib/panics"
	"apus/impl/object/repair"
	"apus/impl/ring"
)

// peer is another device's response about a partition.
type peer struct {
	*ring.Device
	inSync bool // its hashes match the local ones
	hashes map[string]string
	err    error
}

// nodeName formats a device for log lines.
func nodeName(d *ring.Device) string { return d.ReplicationAddr() + "/" + d.Device }

// queryPeers queries devices concurrently.
func (p *pass) queryPeers(ctx context.Context, j *repair.Job, devs []*ring.Device, sum string) []peer {
	peers := make([]peer, len(devs))
	var wg panics.WaitGroup
	for i, d := range devs {
		if i == len(devs)-1 {
			peers[i] = p.queryPeer(ctx, j, d, sum)
			break
		}
		wg.Go(func() { peers[i] = p.queryPeer(ctx, j, d, sum) })
	}
	wg.Wait()
	return peers
}

// queryPeer requests a device's suffix hashes, unless they match sum.
func (p *pass) queryPeer(ctx context.Context, j *repair.Job, d *ring.Device, sum string) peer {
	hashes, err := p.Hashes(ctx, j, d, sum)
	if errors.Is(err, repair.ErrInSync) {
		return peer{Device: d, inSync: true}
	}
	return peer{Device: d, hashes: hashes, err: err}
}
