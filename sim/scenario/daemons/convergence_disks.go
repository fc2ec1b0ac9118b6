package daemons

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/sim/scenario/harness"
)

// diskCases returns the cases that could resurrect a deleted object or serve a corrupt one.
func diskCases() []passCase {
	return []passCase{
		{"a backdated deletion that one node misses", (*passRun).backdatedDeletion, []string{
			"3 × GET responds 404", "node 0 has c", "node 1 has c", "node 2 has c", "the other node has no c",
		}},
		{"an old object in the log of a killed worker", (*passRun).killedWorker, []string{"GET responds 404"}},
		{"a corrupt copy that is repaired during a download", (*passRun).repairedDuringDownload, []string{"the download is cut off"}},
		{"a range over all of a corrupt copy", (*passRun).corruptRange, []string{"the range is cut off", "the second GET responds 404"}},
	}
}

// beyondReclaim is an age in seconds at which an ordinary tombstone is reclaimed at once.
const beyondReclaim = int(2 * passReclaimAge / time.Second)

func (s *passRun) observeStatus(prefix string, node int) {
	status, _, _ := s.roundTrip(http.MethodGet, s.backendURL(node, "object", s.object), "", nil)
	s.observe("%sGET responds %d", prefix, status)
}

// passQuietly runs one pass of a daemon on each of the nodes without recording observations.
func (s *passRun) passQuietly(kind daemon.Kind, nodes ...int) {
	for _, node := range nodes {
		if s.err == nil {
			s.err = s.c.Once(s.ctx, node, kind, nil)
		}
	}
}

func (s *passRun) backdatedDeletion() {
	s.object.Container = "c"
	written := s.ago(beyondReclaim)
	s.putContainer(0, s.ago(beyondReclaim+1))
	s.putObject(0, written, nil)
	h := harness.MergeHeaders(harness.PolicyHeader(0, swift.TombstoneAfter(written, s.base.Time())), harness.Header{"X-Backend-Replication": "true"})
	s.send(http.MethodDelete, "object", s.object, h, 0, 1)
	s.send(http.MethodDelete, "container", s.object, h, 0, 1)
	time.Sleep(time.Minute) // wait for the checkpoint of the write-ahead logs
	for range 2 {
		s.passQuietly(daemon.ObjectReplicator, s.primaries("object")...)
		s.passQuietly(daemon.ContainerReplicator, s.primaries("container")...)
	}
	for _, node := range s.primaries("object") {
		s.observeStatus("", node)
	}
	s.observeListings()
}

func (s *passRun) killedWorker() {
	node, written := s.primaries("object")[0], s.ago(beyondReclaim)
	process, h := s.c.ExternalProcess(node, "worker"), *s.c.Host(0)
	h.FS = process
	worker := diskfile.New(&h, s.c.Hasher(), diskfile.DefaultConfig(), nil)
	defer worker.Close() // fails, because the process has been killed
	d, err := worker.Device("d1")
	if s.err = err; err != nil {
		return
	}
	w, err := d.Object(s.c.Policies().Default(), s.c.Ring("object").Partition(s.c.Hasher().Hash(s.object)), s.object).Create(0)
	if s.err = err; err != nil {
		return
	}
	s.err = w.Commit(written, diskfile.Metadata{diskfile.KeyContentLength: "0", diskfile.KeyETag: harness.ETagOf("")})
	w.Close()
	s.sendTo(node, http.MethodDelete, "object", s.object, harness.PolicyHeader(0, s.ago(beyondReclaim-1)))
	process.Fence()
	time.Sleep(time.Minute) // the server checkpoints its own log and finds the worker's abandoned one
	s.observeStatus("", node)
}

// corruptCopy stores an object of several megabytes and corrupts its second byte on one
// primary.
func (s *passRun) corruptCopy() (k *harness.Client, node int) {
	if k, s.err = harness.Dial(s.ctx, s.c, 0); s.err != nil {
		return nil, 0
	}
	s.object = swift.Path{Account: path.Base(k.Account), Container: "c", Object: "o"}
	if _, s.err = k.Expect(s.ctx, http.StatusCreated, http.MethodPut, "/c", "", nil); s.err == nil {
		_, s.err = k.Expect(s.ctx, http.StatusCreated, http.MethodPut, "/c/o", strings.Repeat("x", 3<<20), nil)
	}
	time.Sleep(time.Minute) // wait for the slowest node
	node = s.primaries("object")[0]
	s.corruptObject(node)
	return k, node
}

// corruptObject changes a byte of the object on a node.
func (s *passRun) corruptObject(node int) {
	if s.err != nil {
		return
	}
	disks, corrupted := s.c.Inspect(node), 0
	s.err = harness.WalkFiles(disks, path.Join(harness.FirstDevicePath, "objects"), func(name string) error {
		if !strings.HasSuffix(name, ".data") {
			return nil
		}
		corrupted++
		f, err := disks.OpenFile(name, host.ReadWrite, 0)
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = f.WriteAt([]byte("?"), 1)
		return err
	})
	if s.err == nil && corrupted != 1 {
		s.err = fmt.Errorf("found %d objects to corrupt, want 1", corrupted)
	}
}

func (s *passRun) repairedDuringDownload() {
	k, node := s.corruptCopy()
	const tries = 100 // until the proxy chooses the corrupt replica
	for try := 0; try < tries && s.err == nil; try++ {
		resp, err := k.Send(s.ctx, http.MethodGet, k.Account+"/c/o", "", nil)
		if s.err = err; err != nil {
			return
		}
		begin := make([]byte, 2)
		if _, s.err = io.ReadFull(resp.Body, begin); string(begin) == "x?" {
			s.passQuietly(daemon.ObjectAuditor, node)
			s.passQuietly(daemon.ObjectReplicator, s.primaries("object")[1])
			if _, err := io.Copy(io.Discard, resp.Body); err != nil {
				s.observe("the download is cut off")
			}
			try = tries
		}
		_ = resp.Body.Close() // the body was only read
	}
}

func (s *passRun) corruptRange() {
	_, node := s.corruptCopy()
	if s.err != nil {
		return
	}
	if s.roundTrip(http.MethodGet, s.backendURL(node, "object", s.object), "", harness.Header{"Range": "bytes=0-"}); s.err != nil {
		s.err = nil
		s.observe("the range is cut off")
	}
	s.observeStatus("the second ", node)
}
