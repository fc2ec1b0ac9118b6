package memory

import (
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/host"
)

// nodeSize is the space charged for a file or directory in addition to its content. It
// approximates its names and data structures.
const nodeSize = 512

// space tracks the used bytes against a limit.
type space struct {
	limit int64
	used  atomic.Int64
	// released is the sum of all releases.
	released atomic.Int64
}

func (s *space) alloc(n int64) error {
	if s.used.Add(n) > s.limit {
		s.used.Add(-n)
		return host.ErrNoSpace
	}
	return nil
}

func (s *space) release(n int64) {
	s.used.Add(-n)
	s.released.Add(n)
}

func (s *space) free() int64 { return max(s.limit-s.used.Load(), 0) }

// node is a file or a directory.
type node struct {
	fs       *FS
	perm     fs.FileMode
	children map[string]*node // nil for a file; guarded by FS.mu
	refs     atomic.Int64     // links and open files

	mu       sync.RWMutex // guards the rest
	modified time.Time    // for a directory, guarded by FS.mu
	content  content
	attrs    map[string][]byte
	locks    locks
}

// release drops a reference. The last one frees the node's space.
func (n *node) release() {
	if n.refs.Add(-1) > 0 {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	allocated := nodeSize + n.content.allocated
	for name, value := range n.attrs {
		allocated += attrSize(name, value)
	}
	n.fs.space.release(allocated)
	n.content, n.attrs = content{}, nil
}

// releaseAll releases a node and everything below it. The caller holds FS.mu for writing.
func (n *node) releaseAll() {
	for _, one := range n.children {
		one.releaseAll()
	}
	n.release()
}

func (n *node) info(name string) fs.FileInfo {
	if n.children != nil {
		return info{name, 0, n.perm | fs.ModeDir, n.modified}
	}
	n.mu.RLock()
	defer n.mu.RUnlock()
	return info{name, n.content.size, n.perm, n.modified}
}

// info implements fs.FileInfo.
type info struct {
	name     string
	size     int64
	mode     fs.FileMode
	modified time.Time
}

func (i info) Name() string       { return i.name }
func (i info) Size() int64        { return i.size }
func (i info) Mode() fs.FileMode  { return i.mode }
func (i info) ModTime() time.Time { return i.modified }
func (i info) IsDir() bool        { return i.mode.IsDir() }
func (i info) Sys() any           { return nil }

// blockSize is the maximum size of a block of content. A short file uses only what it needs,
// and a long one grows without being copied.
const blockSize = 64 << 10

// content holds the bytes of a file. Bytes beyond the end of a block are zero.
type content struct {
	blocks    [][]byte
	size      int64
	allocated int64 // bytes allocated for the blocks
}

// readAt copies the content from off into p.
func (c *content) readAt(p []byte, off int64) (n int) {
	p = p[:max(min(int64(len(p)), c.size-off), 0)]
	for n < len(p) {
		i, at := (off+int64(n))/blockSize, (off+int64(n))%blockSize
		part := p[n:min(int64(len(p)), int64(n)+blockSize-at)]
		got := 0
		if i < int64(len(c.blocks)) && at < int64(len(c.blocks[i])) {
			got = copy(part, c.blocks[i][at:])
		}
		clear(part[got:])
		n += len(part)
	}
	return n
}

// writeAt writes p at off, stopping when the space runs out.
func (c *content) writeAt(s *space, p []byte, off int64) (n int, err error) {
	for n < len(p) {
		i, at := (off+int64(n))/blockSize, (off+int64(n))%blockSize
		part := p[n:min(int64(len(p)), int64(n)+blockSize-at)]
		if err := c.grow(s, i, int(at)+len(part)); err != nil {
			return n, err
		}
		n += copy(c.blocks[i][at:], part)
		c.size = max(c.size, off+int64(n))
	}
	return n, nil
}

// preallocate allocates the blocks for the first size bytes.
func (c *content) preallocate(s *space, size int64) (err error) {
	if size-c.allocated > s.free() {
		return host.ErrNoSpace
	}
	for at := int64(0); at < size && err == nil; at += blockSize {
		err = c.grow(s, at/blockSize, int(min(size-at, blockSize)))
	}
	return err
}

// blockOverhead is the space charged for an empty block.
const blockOverhead = 24

// grow extends block i to at least length bytes.
func (c *content) grow(s *space, i int64, length int) error {
	if missing := i + 1 - int64(len(c.blocks)); missing > 0 {
		if err := s.alloc(missing * blockOverhead); err != nil {
			return err
		}
		c.allocated += missing * blockOverhead
		c.blocks = append(c.blocks, make([][]byte, missing)...)
	}
	b := c.blocks[i]
	if length > cap(b) {
		capacity := min(max(length, 2*cap(b)), blockSize)
		if err := s.alloc(int64(capacity - cap(b))); err != nil {
			return err
		}
		c.allocated += int64(capacity - cap(b))
		b = append(make([]byte, 0, capacity), b...)
	}
	if length > len(b) {
		had := len(b)
		b = b[:length]
		clear(b[had:])
	}
	c.blocks[i] = b
	return nil
}

// truncate shrinks or extends the content. Truncated bytes read as zeros after a later
// extension.
func (c *content) truncate(s *space, size int64) {
	if size < c.size {
		keep := (size + blockSize - 1) / blockSize
		for i := keep; i < int64(len(c.blocks)); i++ {
			s.release(int64(cap(c.blocks[i])) + blockOverhead)
			c.allocated -= int64(cap(c.blocks[i])) + blockOverhead
		}
		c.blocks = slices.Clip(c.blocks[:min(keep, int64(len(c.blocks)))])
		if rest := size % blockSize; rest > 0 && int64(len(c.blocks)) == keep {
			last := &c.blocks[keep-1]
			*last = (*last)[:min(rest, int64(len(*last)))]
		}
	}
	c.size = size
}
