package replicator

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"math"
	"path"
	"slices"
	"strconv"
	"time"

	"apus/impl/client/rsync"
	"apus/impl/db/broker"
	"apus/impl/db/replicatorrpc"
	"apus/impl/db/store"
	"apus/impl/host"
	"apus/impl/perturb"
)

const (
	// copySuffix marks a temporary copy for sending, which stays locked while it is in use.
	copySuffix = ".copy"
	// smallFile is the largest size of a file that is copied in memory.
	smallFile = 1 << 20
	// minWriteRate is a conservative estimate of the bytes per second that a peer makes
	// durable.
	minWriteRate = 4 << 20
)

// sendFile sends the entire database, and then the call that installs or merges it on the
// peer. That call may take up to timeout.
func (x *peer) sendFile(ctx context.Context, call string, timeout time.Duration) bool {
	name, err := "", error(nil)
	switch {
	case x.acceptsFiles:
		name, err = x.stream(ctx)
	case x.host.Rsync != nil:
		name, err = x.rsync(ctx)
	default:
		err = errors.New("the node accepts database files only by rsync, which is not available on this host")
	}
	if err != nil {
		x.logError(ctx, "ERROR sending a database", "node", x.addr(), "device", x.node.Device, "db", x.file, "error", err.Error())
		return false
	}
	if !x.send(ctx, max(timeout, x.nodeTimeout), call, x.info.ID, name) {
		return false
	}
	// A pass, a takeover and the sharder upload under the same name, so the peer may have got an older file.
	mustConfirm := x.copyID != "" || x.forSharder || x.forVote
	return !mustConfirm || x.confirms(ctx, x.info)
}

// introduceCopies gives the local replica, and those that were just made from its file, sync points
// for each other. Up to the local MaxRow they have the same rows under the same ROWIDs. Without the
// sync points, each copy would send all its rows to the others as soon as one write made their hashes
// differ. A failure therefore costs only time.
func (s *dbTask) introduceCopies(ctx context.Context, results []*peer) {
	var points []broker.SyncPoint
	copies := slices.DeleteFunc(slices.Clone(results), func(x *peer) bool { return !x.ok || x.copyID == "" })
	for _, x := range copies {
		points = append(points, broker.SyncPoint{RemoteID: x.copyID, SyncPoint: s.info.MaxRow})
	}
	if len(points) == 0 || s.db.MergeSyncs(ctx, points, true) != nil {
		return
	}
	for i, x := range copies {
		if others := slices.Delete(slices.Clone(points), i, i+1); len(others) > 0 {
			x.send(ctx, 0, "merge_syncs", others)
		}
	}
}

// stream sends the file over HTTP. It sends from a copy, so that the database is locked only
// while it is copied, or from the database itself if there is no space for a copy.
func (x *peer) stream(ctx context.Context) (name string, err error) {
	var copied *fileCopy
	err = x.db.ReadSnapshot(ctx, func(w store.Snapshot) (err error) {
		name = w.Name
		if copied, err = x.copy(ctx, w); err == nil && copied == nil {
			return x.post(ctx, w, w.Size)
		}
		return err
	})
	if err != nil || copied == nil {
		return name, err
	}
	defer copied.remove()
	return name, x.post(ctx, copied, copied.size)
}

// post sends the bytes of a file and verifies the checksum in the peer's response.
func (x *peer) post(ctx context.Context, file io.ReaderAt, size int64) error {
	timeout := x.nodeTimeout + time.Duration(size/minWriteRate)*time.Second
	sum := md5.New()
	req := x.request(io.TeeReader(io.NewSectionReader(file, 0, size), sum), size, timeout)
	req.Header.Set("Content-Type", "application/octet-stream")
	req.Header.Set(replicatorrpc.IDHeader, x.info.ID)
	resp, err := x.client.Do(ctx, req)
	if err != nil {
		return err
	}
	resp.Discard()
	return checkUpload(resp.Status, resp.Header.Get("Etag"), sum)
}

func checkUpload(status int, etag string, sum hash.Hash) error {
	if status/100 != 2 {
		return fmt.Errorf("the node responded with status %d", status)
	}
	if want := hex.EncodeToString(sum.Sum(nil)); etag != want {
		return fmt.Errorf("the node reports checksum %q for a file with checksum %q", etag, want)
	}
	return nil
}

// rsync sends a copy through the peer's rsync daemon.
func (x *peer) rsync(ctx context.Context) (name string, err error) {
	module, err := rsync.Module(x.rsyncModule, x.node)
	if err != nil {
		return "", err
	}
	var copied *fileCopy
	if err := x.db.ReadSnapshot(ctx, func(w store.Snapshot) (err error) {
		name = w.Name
		copied, err = x.copyToTmp(ctx, w)
		return err
	}); err != nil {
		return "", err
	}
	defer copied.remove()
	args := []string{
		"--quiet", "--no-motd", "--timeout=" + ceilSeconds(x.nodeTimeout), "--contimeout=" + ceilSeconds(x.connTimeout), "--whole-file",
	}
	if x.rsyncCompress && x.device.Region != x.node.Region {
		args = append(args, "--compress")
	}
	args = append(args, copied.file.Name(), module+"/"+x.node.Device+"/tmp/"+x.info.ID)
	code, output, err := x.host.Rsync(ctx, args...)
	if err == nil && code != 0 {
		err = fmt.Errorf("ERROR rsync failed with %d: %q: %.500s", code, args, output)
	}
	return name, err
}

func ceilSeconds(d time.Duration) string { return strconv.Itoa(int(math.Ceil(d.Seconds()))) }

// fileCopy is a copy of a database file.
type fileCopy struct {
	io.ReaderAt
	size int64
	file host.File // nil if it is in memory
	fs   host.FS
}

func (w *fileCopy) remove() {
	if w.file != nil {
		_ = w.fs.Remove(w.file.Name()) // on failure the next pass removes it
		_ = w.file.Close()
	}
}

// copy copies a file to memory if it is small, and otherwise to the device. It returns nil if
// the device lacks the space.
func (x *peer) copy(ctx context.Context, w store.Snapshot) (*fileCopy, error) {
	if w.Size <= smallFile && !perturb.DatabaseCopiedToDisk.Taken() {
		b, err := io.ReadAll(io.NewSectionReader(w, 0, w.Size))
		return &fileCopy{ReaderAt: bytes.NewReader(b), size: int64(len(b))}, err
	}
	st, err := x.host.FS.StatFS(path.Dir(x.file))
	if err != nil || !x.devices.Reserve.Left(st, w.Size) {
		return nil, err
	}
	return x.copyToTmp(ctx, w)
}

const copyChunk = 4 << 20

// copyToTmp copies a file to the device's tmp directory.
func (x *peer) copyToTmp(ctx context.Context, w store.Snapshot) (*fileCopy, error) {
	fsys, tmp := x.host.FS, path.Join(x.devices.Root, x.device.Device, "tmp")
	if err := fsys.MkdirAll(tmp, 0o755); err != nil {
		return nil, err
	}
	f, err := fsys.OpenFile(path.Join(tmp, rand.Text()+copySuffix), host.ReadWrite|host.Create|host.Exclusive, 0o644)
	if err != nil {
		return nil, err
	}
	c := &fileCopy{ReaderAt: f, size: w.Size, file: f, fs: fsys}
	err = f.TryLock(host.Exclusively)
	for at := int64(0); at < w.Size && err == nil; at += copyChunk {
		if err = ctx.Err(); err == nil {
			_, err = io.Copy(f, io.NewSectionReader(w, at, min(copyChunk, w.Size-at)))
		}
	}
	if err != nil {
		c.remove()
		return nil, err
	}
	return c, nil
}

// abandoned reports whether no process holds the lock on a copy.
func (p *pass) abandoned(name string) bool {
	f, err := p.host.FS.OpenFile(name, host.ReadWrite, 0)
	if err != nil {
		return false
	}
	err = f.TryLock(host.Exclusively)
	_ = f.Close() // nothing was written
	return err == nil
}
