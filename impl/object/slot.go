package object

import (
	"encoding/binary"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"apus/impl/db/merge"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/impl/web"
)

// A write stores its container update in a slot on its device before it takes effect, and frees the slot
// once the update is delivered or in async_pending. resend.go handles the slots that are left.

// prepareRow stores the update for the listing row of a write that is about to be committed.
// updateContainers sends it afterwards.
func (c *call) prepareRow(op string, row map[string]string) (err error) {
	c.rowUpdates = c.containerUpdates(op, row)
	if len(c.rowUpdates) > 0 && c.obj.Slot == nil { // a DELETE that is retried has its slot
		c.obj.Slot, err = c.dev.FillSlot(encodeUpdates(c.part, c.rowUpdates))
	}
	return err
}

// prepareDeletedRow is prepareRow for a DELETE, which must also work on a full device that has no slot.
func (c *call) prepareDeletedRow() {
	if err := c.prepareRow(http.MethodDelete, map[string]string{"X-Timestamp": c.time.Internal()}); err != nil {
		c.log(slog.LevelWarn, "deleting without a slot for the container update", slog.Any("error", err))
	}
}

// releaseSlot releases the slot of a write that has not reached updateContainers. resp is nil after a panic.
func (c *call) releaseSlot(resp *web.Response) {
	switch {
	case c.obj == nil || c.obj.Slot == nil:
	case resp == nil || mayTakeEffect(resp.Status):
		c.obj.Slot.Abandon()
	default:
		c.obj.Slot.Free()
	}
}

// mayTakeEffect reports whether a write that has failed with the status can have left a file.
func mayTakeEffect(status int) bool { return status >= 499 || status == http.StatusRequestTimeout }

// sharedSlot is the slot of the updates that send one row to several container servers.
type sharedSlot struct {
	slot       *diskfile.Slot
	unfinished atomic.Int32
	failed     atomic.Bool
}

// shareSlot makes the updates the holders of a slot, which may be nil.
func shareSlot(slot *diskfile.Slot, list []update) {
	if slot == nil {
		return
	}
	shared := &sharedSlot{slot: slot}
	shared.unfinished.Store(int32(len(list)))
	for i := range list {
		list[i].slot = shared
	}
}

// finish ends one update. An error means that it was neither delivered nor saved in async_pending.
func (s *sharedSlot) finish(err error) {
	if s == nil {
		return
	}
	if err != nil {
		s.failed.Store(true)
	}
	switch {
	case s.unfinished.Add(-1) > 0:
	case s.failed.Load():
		s.slot.Abandon()
	default:
		s.slot.Free()
	}
}

// A slot holds these strings, followed by the names and values of the row's headers. Each is
// preceded by its length as a uvarint.
const (
	fieldOp = iota
	fieldObject
	fieldObjectPartition
	fieldHosts // separated by commas, like the devices
	fieldDevices
	fieldContainerPartition
	fieldShard
	fieldDBState
	fieldCount
)

// encodeUpdates returns the content of the slot for the updates of one row.
func encodeUpdates(partition uint32, list []update) []byte {
	var hosts, devices []string
	for i := range list {
		hosts, devices = append(hosts, list[i].host), append(devices, list[i].device)
	}
	b := make([]byte, 0, 1024)
	add := func(fields ...string) {
		for _, f := range fields {
			b = append(binary.AppendUvarint(b, uint64(len(f))), f...)
		}
	}
	u := &list[0]
	add([]string{
		fieldOp: u.op, fieldObject: u.object.String(), fieldObjectPartition: strconv.FormatUint(uint64(partition), 10),
		fieldHosts: strings.Join(hosts, ","), fieldDevices: strings.Join(devices, ","),
		fieldContainerPartition: u.part, fieldShard: u.path, fieldDBState: u.dbState,
	}...)
	for _, name := range slices.Sorted(maps.Keys(u.header)) {
		add(name, u.header[name][0])
	}
	if u.op == http.MethodPut && (u.staysConditional || u.refusalIsFinal) {
		add(merge.RequireContainer, merge.Queued)
	}
	return b
}

var errSlotContent = errors.New("the slot has an invalid update, or one for an unknown storage policy")

// decodeUpdates returns the updates in a slot, and their object.
func (s *Server) decodeUpdates(dev *diskfile.Device, b []byte) (*diskfile.Object, []update, error) {
	var f []string
	for len(b) > 0 {
		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(len(b)-n) {
			return nil, nil, errSlotContent
		}
		f, b = append(f, string(b[n:][:size])), b[n:][size:]
	}
	if len(f) < fieldCount {
		return nil, nil, errSlotContent
	}
	header := http.Header{}
	for i := fieldCount; i+1 < len(f); i += 2 {
		header.Set(f[i], f[i+1])
	}
	name, nameErr := swift.ParsePath(f[fieldObject])
	partition, partitionErr := strconv.ParseUint(f[fieldObjectPartition], 10, 32)
	index, indexErr := strconv.Atoi(header.Get(swift.BackendStoragePolicyIndex))
	policy, hosts, devices := s.swift.Policies.ByIndex(index), splitTrim(f[fieldHosts]), splitTrim(f[fieldDevices])
	if errors.Join(nameErr, partitionErr, indexErr) != nil || policy == nil || len(hosts) != len(devices) {
		return nil, nil, errSlotContent
	}
	list := make([]update, len(hosts))
	for i := range list {
		list[i] = update{
			s: s, dev: dev, policy: policy, op: f[fieldOp], object: name, host: hosts[i], device: devices[i],
			part: f[fieldContainerPartition], path: f[fieldShard], dbState: f[fieldDBState], header: header, txn: header.Get("X-Trans-Id"),
		}
	}
	return dev.Object(policy, uint32(partition), name), list, nil
}
