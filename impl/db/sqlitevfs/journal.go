package sqlitevfs

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"math"

	"apus/impl/host"
)

// journal is the rollback journal of another process's transaction, as
// https://sqlite.org/fileformat2.html#the_rollback_journal describes it: one or more segments,
// each a header followed by the original pages. A header is valid once it has its magic bytes,
// which are written when its pages are complete and before any of them is overwritten in the
// database.
type journal struct {
	f        host.File
	name     string
	first    [nonceTo]byte // prefix of the first header, once it is valid
	pageSize int64
	sector   int64 // size and alignment of headers
	size     int64 // original size of the database, in bytes

	pages   map[uint32]int64 // offset of each page's content
	segment int64            // offset of the last header
	read    uint32           // number of its pages that are in pages
}

// Offsets of the header fields, which are big-endian, and the magic bytes.
const (
	countFrom, countTo = 8, 12 // number of pages that follow; all ones means up to the end of the file
	nonceTo            = 16    // random, part of the checksums
	sizeFrom           = 16    // original size of the database, in pages
	sectorFrom         = 20
	pageSizeFrom       = 24
	journalHeadSize    = 28
)

var journalMagic = []byte{0xd9, 0xd5, 0x05, 0xf9, 0x20, 0xa1, 0x63, 0xd7}

// maxJournalSize is the most bytes of a journal that are read for one reader.
const maxJournalSize = 64 << 20

// errIndeterminate means that the last committed state cannot be determined at the moment.
var errIndeterminate = errors.New("cannot determine the last committed state while another process is writing")

// openJournal opens the journal of a database. It returns nil if there is no valid one, in
// which case no transaction has written to the database yet.
func openJournal(fsys host.FS, database string) (*journal, error) {
	name := database + "-journal"
	f, err := fsys.OpenFile(name, host.ReadOnly, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	j := &journal{f: f, name: name, pages: map[uint32]int64{}}
	valid, err := j.readFirstHeader()
	if err != nil || !valid {
		_ = f.Close() // opened read-only
		return nil, err
	}
	return j, nil
}

func (j *journal) readFirstHeader() (valid bool, err error) {
	head, err := j.header(0)
	if err != nil || head == nil {
		return false, err
	}
	copy(j.first[:], head)
	number := func(at int) int64 { return int64(binary.BigEndian.Uint32(head[at:])) }
	j.pageSize, j.sector = number(pageSizeFrom), number(sectorFrom)
	j.size = number(sizeFrom) * j.pageSize
	if !isPowerOfTwoIn(j.pageSize, 512, 1<<16) || !isPowerOfTwoIn(j.sector, 32, 1<<16) {
		return false, errIndeterminate
	}
	several, err := j.hasSuperJournal()
	if err == nil && several {
		err = errIndeterminate
	}
	return err == nil, err
}

func isPowerOfTwoIn(n, lo, hi int64) bool { return n >= lo && n <= hi && n&(n-1) == 0 }

// header returns the header at an offset, or nil if there is no valid one.
func (j *journal) header(at int64) ([]byte, error) {
	head := make([]byte, journalHeadSize)
	if _, err := j.f.ReadAt(head, at); err != nil {
		if errors.Is(err, io.EOF) {
			return nil, nil
		}
		return nil, err
	}
	if !bytes.HasPrefix(head, journalMagic) {
		return nil, nil
	}
	return head, nil
}

// hasSuperJournal reports whether the journal ends with the name of a super-journal. The
// transaction then spans several databases, and that file determines whether it is committed.
func (j *journal) hasSuperJournal() (bool, error) {
	info, err := j.f.Stat()
	if err != nil {
		return false, err
	}
	end := make([]byte, len(journalMagic))
	if _, err := j.f.ReadAt(end, max(0, info.Size()-int64(len(end)))); err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	return info.Size() > j.sector && bytes.Equal(end, journalMagic), nil
}

// readNewPages indexes the pages that have become valid since the last call.
func (j *journal) readNewPages() error {
	for {
		head, err := j.header(j.segment)
		if err != nil {
			return err
		}
		if head == nil { // only the first can vanish, which alive detects
			return nil
		}
		count := binary.BigEndian.Uint32(head[countFrom:])
		complete, err := j.readPages(count, binary.BigEndian.Uint32(head[countTo:]))
		if err != nil || !complete {
			return err
		}
		next := j.offset(j.read)
		next += -next & (j.sector - 1)
		if head, err = j.header(next); err != nil || head == nil {
			return err
		}
		j.segment, j.read = next, 0
	}
}

// offset returns the offset of record i of the segment: a page number, the content and a
// checksum.
func (j *journal) offset(i uint32) int64 {
	return j.segment + j.sector + int64(i)*(j.pageSize+8)
}

// readPages reads the pages of the segment up to count. complete is true if another segment
// may follow.
func (j *journal) readPages(count, nonce uint32) (complete bool, err error) {
	from := j.offset(j.read)
	if j.read >= count {
		return true, nil
	}
	r := bufio.NewReaderSize(io.NewSectionReader(j.f, from, maxJournalSize), 1<<16)
	page := make([]byte, j.pageSize+8)
	for j.read < count {
		at := j.offset(j.read)
		if at > maxJournalSize {
			return false, errIndeterminate
		}
		if _, err := io.ReadFull(r, page); err != nil {
			if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
				err = nil
			}
			return false, err
		}
		if binary.BigEndian.Uint32(page[4+j.pageSize:]) != checksum(nonce, page[4:4+j.pageSize]) {
			return false, nil // the end of a torn or unsynced journal
		}
		// Without a count, the record may have been written over an old one during the read. The
		// checksum is written last but does not cover the page number, so that is read again.
		if count == math.MaxUint32 {
			if _, err := j.f.ReadAt(page[:4], at); err != nil && !errors.Is(err, io.EOF) { // alive detects a truncation
				return false, err
			}
		}
		number := binary.BigEndian.Uint32(page)
		if number == 0 {
			return false, nil
		}
		if _, known := j.pages[number]; !known {
			j.pages[number] = at + 4
		}
		j.read++
	}
	return true, nil
}

// checksum returns SQLite's journal checksum of a page, which samples only a few bytes.
func checksum(nonce uint32, content []byte) uint32 {
	for i := len(content) - 200; i > 0; i -= 200 {
		nonce += uint32(content[i])
	}
	return nonce
}

// restore reverts pages to their content before the transaction. The first n bytes of pages
// were read from the database at off.
func (j *journal) restore(pages []byte, off int64, n int) error {
	if err := j.readNewPages(); err != nil {
		return err
	}
	for i := 0; i < len(pages); i += int(j.pageSize) {
		end := i + int(j.pageSize)
		at, known := j.pages[uint32((off+int64(i))/j.pageSize+1)]
		if known {
			if _, err := j.f.ReadAt(pages[i:end], at); err != nil && !errors.Is(err, io.EOF) {
				return err
			}
		} else if end > n { // the file was truncated
			return errIndeterminate
		}
	}
	alive, err := j.alive()
	if err == nil && !alive {
		err = errIndeterminate
	}
	return err
}

// alive reports whether the transaction is still open. Commit and rollback both remove the
// journal or its magic bytes.
func (j *journal) alive() (bool, error) {
	same, err := j.f.Is(j.name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil || !same {
		return false, err
	}
	head, err := j.header(0)
	return head != nil && bytes.Equal(head[countTo:nonceTo], j.first[countTo:]), err
}
