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
	"apus/impl/swift"
	"apus/sim/scenario/harness"
)

// diskCases returns the cases that could serve a corrupt object.
func diskCases() []passCase {
	return []passCase{
		{"a corrupt copy that is repaired during a download", (*passRun).repairedDuringDownload, []string{"the download is cut off"}},
	}
}

// passQuietly runs one pass of a daemon on each of the nodes without recording observations.
func (s *passRun) passQuietly(kind daemon.Kind, nodes ...int) {
	for _, node := range nodes {
		if s.err == nil {
			s.err = s.c.Once(s.ctx, node, kind, nil)
		}
	}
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
