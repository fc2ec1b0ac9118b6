package diskfile

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"path"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/host"
	"apus/impl/storage/ballast"
	"apus/impl/storage/redolog"
)

// This file has the update slots, which the package's documentation describes.

const (
	slotsDir       = "update_slots"
	slotHeaderSize = crc32.Size + 8 + 4
	// slotRecordVersion marks a log record that has a slot's number, as a little-endian uint32, and its content.
	slotRecordVersion = 2
	// slotAttempts is the number of I/O errors after which reading a slot, or finding a free one, is given up.
	slotAttempts = 3
	// On a full device, a write waits up to slotWait for the slot of another write.
	slotWait, slotPoll = time.Second, 5 * time.Millisecond
)

// slotContent is the content of a slot. A free slot has no update.
type slotContent struct {
	sequence int64 // the Unix time of the update in nanoseconds, raised to exceed that of the slot's previous one
	update   []byte
}

// encode returns the content, padded with zeros as if the update had size bytes.
func (c slotContent) encode(size int) []byte {
	b := make([]byte, slotHeaderSize+size)
	binary.LittleEndian.PutUint64(b[4:], uint64(c.sequence))
	binary.LittleEndian.PutUint32(b[12:], uint32(len(c.update)))
	end := slotHeaderSize + copy(b[slotHeaderSize:], c.update)
	binary.LittleEndian.PutUint32(b, crc32.ChecksumIEEE(b[4:end]))
	return b
}

// encodedSlotSize returns the size of the content that b begins with.
func encodedSlotSize(b []byte) int {
	if len(b) < slotHeaderSize {
		return slotHeaderSize
	}
	return slotHeaderSize + int(min(binary.LittleEndian.Uint32(b[12:]), maxUpdateSize))
}

// decodeSlot treats a torn slot as free: either its write has not taken effect, or the log restores it.
func decodeSlot(b []byte) slotContent {
	end := encodedSlotSize(b)
	if len(b) < end || crc32.ChecksumIEEE(b[4:end]) != binary.LittleEndian.Uint32(b) {
		return slotContent{}
	}
	return slotContent{int64(binary.LittleEndian.Uint64(b[4:])), b[slotHeaderSize:end]}
}

// slotTable spares a process the attempt to use slots that it knows to be occupied. Only file locks exclude.
type slotTable struct {
	mu     sync.Mutex
	states []slotState // by number
	held   int
	scans  atomic.Int32 // in progress; they hold abandoned slots
}

type slotState byte

const (
	slotFree slotState = iota
	slotHeld
	slotAbandoned
)

// take marks the first free slot from a number on as held, and returns it with the number of others that are held.
func (t *slotTable) take(from int) (number, others int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for number = from; number < len(t.states) && t.states[number] != slotFree; {
		number++
	}
	t.holdLocked(number)
	return number, t.held - 1
}

// hold marks a slot as held, and reports false if it was already.
func (t *slotTable) hold(number int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.holdLocked(number)
}

func (t *slotTable) holdLocked(number int) bool {
	for len(t.states) <= number {
		t.states = append(t.states, slotFree)
	}
	if t.states[number] == slotHeld {
		return false
	}
	t.states[number] = slotHeld
	t.held++
	return true
}

func (t *slotTable) release(number int, to slotState) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.states[number] = to
	t.held--
}

func (t *slotTable) mayHaveAbandoned() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.scans.Load() > 0 || slices.Contains(t.states, slotAbandoned)
}

// Slot is a locked file that holds the container update of one write. The holder must call Free, Abandon or AwaitConfirmation.
type Slot struct {
	dev     *Device
	number  int
	file    host.File
	content slotContent
}

func (d *Device) slotsDir() string { return d.Path + "/" + slotsDir }

// openSlot locks and reads a slot. It returns host.ErrWouldBlock if the slot has a holder.
func (d *Device) openSlot(fsys host.FS, number, flags int) (*Slot, error) {
	f, err := fsys.OpenFile(path.Join(d.slotsDir(), strconv.Itoa(number)), flags, filePerm)
	if err != nil {
		return nil, err
	}
	s := &Slot{dev: d, number: number, file: f}
	if err = f.TryLock(host.Exclusively); err == nil {
		err = s.read()
	}
	if err != nil {
		_ = f.Close() // nothing was written
		return nil, err
	}
	return s, nil
}

// read loads the content. A slot that stays unreadable counts as free, so that overwriting repairs it.
func (s *Slot) read() error {
	for size, failures := slotHeaderSize, 0; failures < slotAttempts; {
		b := make([]byte, size)
		switch n, err := s.file.ReadAt(b, 0); {
		case errors.Is(err, host.ErrIO), errors.Is(err, host.ErrCorrupt):
			failures++
		case err != nil && !errors.Is(err, io.EOF):
			return err
		case n == size && encodedSlotSize(b) > size:
			size = encodedSlotSize(b)
		default:
			s.content = decodeSlot(b[:n])
			return nil
		}
	}
	s.dev.m.host.Log.Error("a container update may be lost, because its slot is unreadable", "path", s.file.Name())
	return nil
}

// FillSlot stores a container update in a free slot. It becomes durable with the write that has it as Object.Slot.
func (d *Device) FillSlot(update []byte) (*Slot, error) {
	watch := host.StartStopwatch()
	for from, failures := 0, 0; ; {
		number, others := d.slots.take(from)
		fsys, canWait := d.fs, others > 0 && watch.Elapsed() < slotWait
		if canWait { // a new slot would keep its part of the ballast for good
			fsys = ballast.Without(fsys)
		}
		s, err := d.fillSlot(fsys, number, update)
		from = number + 1
		switch {
		case err == nil:
			return s, nil
		case errors.Is(err, host.ErrWouldBlock):
		case noRoom(err) && canWait:
			from = 0
			time.Sleep(slotPoll)
		default:
			if failures++; failures == slotAttempts || noRoom(err) {
				return nil, wrapError("diskfile.FillSlot", d.slotsDir(), err)
			}
		}
	}
}

// fillSlot fills a slot that the caller has taken from the table. It returns host.ErrWouldBlock if the slot is occupied.
func (d *Device) fillSlot(fsys host.FS, number int, update []byte) (*Slot, error) {
	s, err := d.openSlot(d.fs, number, host.ReadWrite)
	if notExist(err) {
		if _, err = d.makeDir(d.slotsDir()); err == nil {
			s, err = d.openSlot(fsys, number, host.ReadWrite|host.Create)
		}
	}
	if err != nil {
		d.slots.release(number, slotFree)
		return nil, err
	}
	if len(s.content.update) > 0 {
		s.Abandon()
		return nil, host.ErrWouldBlock
	}
	if s.content.sequence == 0 { // a slot's name is durable before it has content
		err = errors.Join(d.fs.SyncDir(d.slotsDir()), d.fs.SyncDir(d.Path))
	}
	if err == nil {
		s.content = slotContent{max(s.content.sequence+1, d.m.host.Clock.Now().UnixNano()), update}
		_, err = s.file.WriteAt(s.content.encode(len(update)), 0)
	}
	if err != nil {
		s.close(slotFree)
		return nil, err
	}
	return s, nil
}

// Update returns what FillSlot has stored.
func (s *Slot) Update() []byte { return s.content.update }

// Age returns the time since the slot was filled.
func (s *Slot) Age() time.Duration {
	return s.dev.m.host.Clock.Now().Sub(time.Unix(0, s.content.sequence))
}

// Free erases the update. A power cut may bring it back.
func (s *Slot) Free() {
	if _, err := s.file.WriteAt(slotContent{sequence: s.content.sequence}.encode(len(s.content.update)), 0); err != nil {
		s.Abandon()
		return
	}
	s.close(slotFree)
}

// Abandon leaves the update for EachAbandonedSlot, as the death of the process would.
func (s *Slot) Abandon() {
	s.close(slotAbandoned)
	s.dev.reportAbandoned()
}

// AwaitConfirmation is like Abandon, but the slot is reported only when a write without a slot confirms a fragment on the device.
func (s *Slot) AwaitConfirmation() { s.close(slotAbandoned) }

func (s *Slot) close(state slotState) {
	_ = s.file.Close() // it was synced where required
	s.dev.slots.release(s.number, state)
}

func (d *Device) reportAbandoned() {
	if report := d.m.SlotAbandoned; report != nil {
		report(d.Name)
	}
}

// reportEarlierSlots reports the slots of an earlier process as abandoned.
func (d *Device) reportEarlierSlots() {
	if d.m.SlotAbandoned == nil {
		return
	}
	if _, err := d.fs.Stat(d.slotsDir()); !notExist(err) {
		d.reportAbandoned()
	}
}

// EachAbandonedSlot makes do the holder of each slot that has an update but no holder. After an error, some may remain.
func (d *Device) EachAbandonedSlot(do func(*Slot)) error {
	d.slots.scans.Add(1)
	defer d.slots.scans.Add(-1)
	entries, failed := d.fs.ReadDir(d.slotsDir())
	if notExist(failed) {
		return nil
	}
	for _, e := range entries {
		number, err := strconv.ParseUint(e.Name(), 10, 24)
		if err != nil || !d.slots.hold(int(number)) {
			continue
		}
		switch s, err := d.openSlot(d.fs, int(number), host.ReadWrite); {
		case err != nil:
			d.slots.release(int(number), slotAbandoned)
			failed = err
		case len(s.content.update) == 0:
			s.close(slotFree)
		default:
			do(s)
		}
	}
	return wrapError("diskfile.EachAbandonedSlot", d.slotsDir(), failed)
}

// syncWith runs another sync concurrently with that of the slot, which may be nil.
func (s *Slot) syncWith(other func() error) error {
	if s == nil {
		return other()
	}
	return concurrently(s.file.Sync, other)
}

// settled is host.File.Settled for a slot that may be nil.
func (s *Slot) settled() error {
	if s == nil {
		return nil
	}
	return s.file.Settled()
}

// record returns the log record that restores the slot, or nil if the slot is nil.
func (s *Slot) record() []byte {
	if s == nil {
		return nil
	}
	b := redolog.AppendHead(nil, slotRecordVersion, s.dev.m.host.Clock.Now())
	return append(binary.LittleEndian.AppendUint32(b, uint32(s.number)), s.content.encode(len(s.content.update))...)
}

// replaySlot restores a slot from the body of its log record, unless the update is known to be finished.
func (d *Device) replaySlot(record []byte, durably bool) error {
	s, err := d.openSlot(d.fs, int(binary.LittleEndian.Uint32(record)), host.ReadWrite)
	if notExist(err) || errors.Is(err, host.ErrWouldBlock) { // its holder has this update or a later one
		return nil
	}
	if err != nil {
		return err
	}
	defer s.file.Close() // synced where required
	logged := decodeSlot(record[4:])
	freed := s.content.sequence == logged.sequence && len(s.content.update) == 0
	if freed || s.content.sequence > logged.sequence {
		return nil
	}
	if _, err = s.file.WriteAt(record[4:], 0); err == nil && durably {
		err = s.file.Sync()
	}
	d.reportAbandoned()
	return err
}

// SyncFailedWrites makes the writes that failed after their file was linked durable, so that Open sees them.
func (o *Object) SyncFailedWrites() error {
	defer o.lock()()
	return wrapError("diskfile.SyncFailedWrites", o.Dir, o.syncFailedWrites())
}
