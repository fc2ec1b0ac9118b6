package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"sync"
	"time"

	"apus/impl/cluster"
	"apus/impl/host"
)

// Builder files are large, so documents name them by their hashes. An agent stores the files of a document before
// it proposes or acknowledges that document, so a majority has those of every committed one.

// builderGrace is how long a builder file stays after its last use, for proposals and requests that are on their way.
const builderGrace = 5 * time.Minute

// errNoBuilder is the error for a builder file that is missing or damaged.
var errNoBuilder = errors.New("a builder file is missing or damaged")

func (d Dir) builderFile(hash string) string { return path.Join(d.file(buildersDir), path.Base(hash)) }

func (d Dir) readBuilder(fsys host.FS, hash string) ([]byte, error) {
	file, err := host.ReadFile(fsys, d.builderFile(hash), maxDocument)
	if errors.Is(err, fs.ErrNotExist) || err == nil && (cluster.Builder{File: file}).Sum() != hash {
		return nil, fmt.Errorf("%w: %s", errNoBuilder, d.builderFile(hash))
	}
	return file, err
}

// fill gives a decoded document its builder files. It takes them from known, which may be nil, or else from read.
func fill(doc, known *cluster.Document, read func(hash string) ([]byte, error)) (err error) {
	for _, name := range slices.Sorted(maps.Keys(doc.Builders)) {
		b := doc.Builders[name]
		if b.File == nil && known != nil && known.Builders[name].Hash == b.Hash {
			b.File = known.Builders[name].File
		}
		if b.File == nil {
			if b.File, err = read(b.Hash); err != nil {
				return err
			}
		}
		doc.Builders[name] = b
	}
	return nil
}

// builderStore writes and deletes the builder files of one directory.
type builderStore struct {
	fs  host.FS
	dir Dir
	// writing keeps a sweep from deleting a file that is being stored again.
	writing chan struct{}
	mu      struct {
		sync.Mutex
		// used has the files that are durable, with the time since their last use.
		used map[string]host.Stopwatch
	}
}

func openBuilders(fsys host.FS, dir Dir) (*builderStore, error) {
	s := &builderStore{fs: fsys, dir: dir, writing: make(chan struct{}, 1)}
	s.mu.used = map[string]host.Stopwatch{}
	// The last process may have ended between a rename and its sync.
	err := errors.Join(fsys.MkdirAll(dir.file(buildersDir), 0o700), fsys.SyncDir(dir.file(buildersDir)), fsys.SyncDir(dir.file(StateDir)))
	entries, failed := fsys.ReadDir(dir.file(buildersDir))
	for _, e := range entries {
		s.mu.used[e.Name()] = host.StartStopwatch()
	}
	return s, errors.Join(err, failed)
}

// missing returns the hashes that have no file, and keeps the others' files for builderGrace.
func (s *builderStore) missing(hashes ...string) (missing []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, hash := range hashes {
		if _, stored := s.mu.used[hash]; stored {
			s.mu.used[hash] = host.StartStopwatch()
		} else {
			missing = append(missing, hash)
		}
	}
	return missing
}

func (s *builderStore) read(hash string) ([]byte, error) { return s.dir.readBuilder(s.fs, hash) }

// put stores a builder file. It replaces one that is damaged.
func (s *builderStore) put(file []byte) error {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	hash := cluster.Builder{File: file}.Sum()
	if err := host.ReplacePrivate(s.fs, s.dir.builderFile(hash), file); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.used[hash] = host.StartStopwatch()
	return nil
}

// putAll stores the builder files of a document that are missing, or with again all of them.
func (s *builderStore) putAll(doc *cluster.Document, again bool) error {
	if doc.Format == 1 { // it contains them
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(doc.Builders)) {
		if b := doc.Builders[name]; again || len(s.missing(b.Sum())) > 0 {
			if b.File == nil {
				return fmt.Errorf("%w: that of the %s ring", errNoBuilder, name)
			} else if err := s.put(b.File); err != nil {
				return err
			}
		}
	}
	return nil
}

// repair writes those builder files of a document again that cannot be read.
func (s *builderStore) repair(doc *cluster.Document) (err error) {
	if doc.Format == 1 { // it contains them
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(doc.Builders)) {
		if b := doc.Builders[name]; !s.dir.has(s.fs, path.Join(buildersDir, b.Sum()), b.File) {
			err = errors.Join(err, s.put(b.File))
		}
	}
	return err
}

// sweep deletes the files that none of some encoded documents needs, once builderGrace is over.
func (s *builderStore) sweep(documents [][]byte) (err error) {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	for _, text := range documents {
		s.missing(cluster.BuilderHashes(text)...)
	}
	var unused []string
	s.mu.Lock()
	for _, hash := range slices.Sorted(maps.Keys(s.mu.used)) {
		if s.mu.used[hash].Elapsed() > builderGrace {
			unused = append(unused, hash)
			delete(s.mu.used, hash)
		}
	}
	s.mu.Unlock()
	for _, hash := range unused {
		err = errors.Join(err, s.fs.Remove(s.dir.builderFile(hash)))
	}
	return err
}

// download asks fetchBuilders for the files of some hashes.
type download struct {
	from   *cluster.Node
	hashes []string
	done   chan error
}

// admitWait limits the time for which a download delays the sender's heartbeats. Raft repeats the message.
const admitWait = 500 * time.Millisecond

// errStillFetching refuses a message whose builder files have not arrived within admitWait.
var errStillFetching = errors.New("the agent is still fetching the builders")

// admitMessage returns nil if a Raft message may be stored. Its sender must be a member, and this agent must have the
// builder files that its documents name. Missing files are downloaded from the sender.
func (a *Agent) admitMessage(ctx context.Context, from uint64, documents [][]byte) error {
	sender := a.peers.newest().Member(from)
	if sender == nil {
		return fmt.Errorf("node %x is not a member, as far as this agent knows", from)
	}
	var missing []string
	for _, text := range documents {
		hashes := cluster.BuilderHashes(text)
		missing = append(missing, a.builders.missing(hashes...)...)
	}
	if len(missing) == 0 {
		return nil
	}
	return a.awaitDownload(ctx, sender, missing)
}

// awaitDownload asks fetchBuilders for some files, and waits for them for at most admitWait.
// A download that has begun continues after that.
func (a *Agent) awaitDownload(ctx context.Context, from *cluster.Node, hashes []string) error {
	ctx, cancel := context.WithTimeout(ctx, admitWait)
	defer cancel()
	d := download{from: from, hashes: hashes, done: make(chan error, 1)}
	select {
	case a.downloads <- d:
	case <-ctx.Done(): // an earlier download is still running
		return errStillFetching
	}
	select {
	case err := <-d.done:
		return err
	case <-ctx.Done():
		return errStillFetching
	}
}

// fetchBuilders runs one download after another. Each outlasts the message that has caused it.
func (a *Agent) fetchBuilders(ctx context.Context) error {
	for {
		select {
		case d := <-a.downloads:
			d.done <- a.download(ctx, d)
		case <-ctx.Done():
			return nil
		}
	}
}

func (a *Agent) download(ctx context.Context, d download) error {
	for _, hash := range d.hashes {
		if len(a.builders.missing(hash)) == 0 {
			continue
		}
		file, err := a.peers.fetchBuilder(ctx, d.from, hash)
		if err == nil {
			err = a.builders.put(file)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
