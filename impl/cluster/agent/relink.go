package agent

import (
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"slices"
	"time"

	"apus/impl/cluster"
	"apus/impl/cluster/reconcile"
	"apus/impl/host"
	"apus/impl/object/relinker"
	"apus/impl/storage/health"
)

// The object server runs the relinker, because its user owns the data. The agent writes the orders, and reads the state files.

// installOrders writes the orders of a document whose rings are installed. During a pause they are withdrawn, but still reported on.
func (in *installer) installOrders(doc *cluster.Document, n *cluster.Node) error {
	in.orders = nil
	for _, r := range doc.Rings {
		present, missed := doc.Relinking(n, r.Name)
		if len(present)+len(missed) == 0 {
			continue
		}
		b, err := doc.Builders[r.Name].Open(time.Time{})
		if err != nil {
			return err
		}
		_, index := r.Server()
		sum := md5.Sum(in.rings[r.Name])
		add := func(next int, disks []string) {
			if len(disks) > 0 {
				in.orders = append(in.orders, relinker.Order{
					Policy: index, RingMD5: hex.EncodeToString(sum[:]), PartPower: b.PartPower(), NextPartPower: next, Devices: disks,
				})
			}
		}
		add(b.NextPartPower(), present)
		add(b.PartPower(), missed)
	}
	if len(in.orders) == 0 || doc.Paused || doc.Released {
		return in.dir.removeOrders(in.host.FS)
	}
	text, err := json.Marshal(in.orders)
	if err != nil {
		return err
	}
	return in.dir.put(in.host.FS, relinker.OrdersFile, text)
}

func (d Dir) removeOrders(fsys host.FS) error {
	if _, err := fsys.Stat(d.file(relinker.OrdersFile)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return fsys.Remove(d.file(relinker.OrdersFile))
}

// relinkProgress returns how far the disk with a name and a directory has got with some orders.
func relinkProgress(fsys host.FS, orders []relinker.Order, name, dir string) (all map[string]reconcile.RelinkProgress) {
	for _, o := range orders {
		if slices.Contains(o.Devices, name) {
			if all == nil {
				all = map[string]reconcile.RelinkProgress{}
			}
			all[health.RingName(health.Objects, o.Policy)] = reconcile.RelinkProgress(o.Progress(fsys, dir))
		}
	}
	return all
}
