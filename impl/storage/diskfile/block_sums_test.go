package diskfile_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/sim/disk"
)

const (
	blockSumsXattr = "user.swift.metadata_crc32c"
	block          = 64 << 10
)

func randomBody(size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return string(b)
}

// withDataFile calls do with the object's only file.
func withDataFile(t *testing.T, w *world, o *diskfile.Object, do func(host.File)) {
	f, err := w.host.FS.OpenFile(path.Join(o.Dir, objectFiles(t, w, o)), host.ReadWrite, 0)
	must(t, err)
	do(f)
	must(t, f.Close())
}

func invertByte(t *testing.T, w *world, o *diskfile.Object, body string, at int64) {
	withDataFile(t, w, o, func(f host.File) {
		_, err := f.WriteAt([]byte{^body[at]}, at)
		must(t, err)
	})
}

// readRange returns the bytes that a range yields before it ends or fails.
func readRange(t *testing.T, o *diskfile.Object, start, end int64, writeTo bool) (string, error) {
	f, err := o.Open(diskfile.OpenOptions{})
	must(t, err)
	b, err := f.Body(diskfile.BodyOptions{})
	if err != nil {
		return "", err
	}
	defer b.Close()
	var r io.Reader = b
	if end-start < f.Size {
		r, err = b.OpenRange(start, end)
		must(t, err)
	}
	if !writeTo {
		r = struct{ io.Reader }{r}
	}
	var got bytes.Buffer
	_, err = io.Copy(&got, r)
	return got.String(), err
}

func hasBlockChecksums(t *testing.T, o *diskfile.Object) bool {
	f, err := o.Open(diskfile.OpenOptions{})
	must(t, err)
	defer f.Close()
	return f.HasBlockChecksums()
}

// A read yields no corrupt byte, and verifies no block that it does not touch.
func TestReadsVerifyTheirBlocks(t *testing.T) {
	const large = 18*block + 5
	worlds(t, func(t *testing.T, w *world) {
		for i, tc := range []struct {
			size, corrupt, start, end int64
			detected                  bool
		}{
			{100, 99, 0, 1, true},
			{block, 0, block - 1, block, true},
			{block + 1, block, 0, block, false},
			{block + 1, block, 1, block + 1, true},
			{large, 0, 0, large, true},
			{large, large - 1, 0, large, true},
			{large, 17 * block, 1, large, true},
			{large, 3 * block, 3*block + 9, 3*block + 10, true},
			{large, 3 * block, 2 * block, 3 * block, false},
			{large, 3 * block, 2 * block, 3*block + 1, true},
			{large, 3*block - 1, 3 * block, large, false},
		} {
			for _, writeTo := range []bool{false, true} {
				body := randomBody(int(tc.size))
				o := w.named(t, swift.Path{Account: "a", Container: "c", Object: fmt.Sprint(i, writeTo)})
				must(t, put(o, stamp(1), body))
				must(t, w.mgr.Close()) // or the write-ahead log would restore a small file
				w.start(t, w.host.FS, false)
				o = w.named(t, o.Path)
				invertByte(t, w, o, body, tc.corrupt)
				got, err := readRange(t, o, tc.start, tc.end, writeTo)
				require.Equal(t, tc.detected, err != nil, "%+v: %v", tc, err)
				require.True(t, strings.HasPrefix(body[tc.start:tc.end], got), "%+v: wrong bytes", tc)
				require.Equal(t, tc.detected, int64(len(got)) < tc.end-tc.start, "%+v", tc)
				_, err = w.host.FS.Stat(o.Dir)
				require.Equal(t, tc.detected, err != nil, "%+v: quarantine", tc)
			}
		}
	})
}

// Files of Swift and of earlier releases have no block checksums.
func TestAuditAddsBlockChecksums(t *testing.T) {
	body := randomBody(3 * block)
	remove := func(f host.File) { must(t, f.RemoveXattr(blockSumsXattr)) }
	garble := func(f host.File) { must(t, f.SetXattr(blockSumsXattr, []byte("\x01\x10 and garbage"))) }
	worlds(t, func(t *testing.T, w *world) {
		for i, damage := range []func(host.File){remove, garble} {
			o := w.named(t, swift.Path{Account: "a", Container: "c", Object: fmt.Sprint(i)})
			must(t, put(o, stamp(1), body))
			withDataFile(t, w, o, damage)
			wantBody(t, o, body)
			for _, step := range []struct{ readBody, added, has bool }{{false, false, false}, {true, true, true}, {true, false, true}} {
				a := fullAudit()
				a.ReadBody = step.readBody
				out, err := o.Audit(a)
				must(t, err)
				require.Equal(t, step.added, out.ChecksumsAdded)
				require.Equal(t, step.has, hasBlockChecksums(t, o))
			}
			wantBody(t, o, body)

			withDataFile(t, w, o, damage)
			invertByte(t, w, o, body, block)
			out, err := o.Audit(fullAudit())
			require.True(t, diskfile.Quarantined(err), "%v", err)
			require.False(t, out.ChecksumsAdded, "checksums of a corrupt body")
		}
	})
}

// Block checksums take only the room that the metadata leaves, so that Swift can still read the file.
func TestBlockChecksumsNeverDisplaceMetadata(t *testing.T) {
	body, with, without := randomBody(40*block), 0, 0
	for limit := 300; limit < 600; limit += 20 {
		w := simWorld(t, disk.Config{XattrLimit: limit}, 1)
		o := w.object(t)
		overflowed := func() (is bool) {
			withDataFile(t, w, o, func(f host.File) { is, _ = diskfile.Overflowed(f) })
			return is
		}
		must(t, put(o, stamp(1), body, "X-Object-Meta-Padding", strings.Repeat("x", 10)))
		large := overflowed()
		withDataFile(t, w, o, func(f host.File) {
			md, err := diskfile.ReadMetadata(f)
			must(t, err)
			must(t, w.device(t).ReplaceMetadata(f, md, true, func(int) error { return nil }))
		})
		wantBody(t, o, body)
		require.True(t, large || !overflowed(), "limit %d", limit)
		has := hasBlockChecksums(t, o)
		must(t, put(o, stamp(2), body[:maxUnsummedLength], "X-Object-Meta-Padding", strings.Repeat("x", 13)))
		require.Equal(t, overflowed(), large, "limit %d", limit)
		if has {
			with++
		} else {
			without++
		}
	}
	require.NotZero(t, with)
	require.NotZero(t, without)
}

// A file from a roomy file system keeps all its attributes when it is copied to ext4, in any order.
func TestBlockChecksumsFitOnExt4(t *testing.T) {
	body := randomBody(300 * block)
	for padding, want := range map[int]bool{100: true, 2800: true, 3100: true, 3600: false, 5000: true, 9000: true} {
		for _, audited := range []bool{false, true} {
			w := simWorld(t, disk.Config{}, 1)
			o := w.object(t)
			must(t, put(o, stamp(1), body, "X-Object-Meta-Padding", strings.Repeat("x", padding)))
			if audited {
				withDataFile(t, w, o, func(f host.File) {
					_ = f.RemoveXattr(blockSumsXattr) // it may have none
					if padding == 2800 {
						must(t, f.SetXattr("user.foreign", make([]byte, 300)))
					}
				})
				_, err := o.Audit(fullAudit())
				must(t, err)
			}
			require.True(t, hasBlockChecksums(t, o), "padding %d", padding)
			withDataFile(t, w, o, func(f host.File) {
				names, err := f.ListXattr()
				must(t, err)
				require.Equal(t, want, slices.Contains(names, blockSumsXattr), "padding %d", padding)
				used := 36 // ext4's header and terminator
				for _, name := range names {
					value, err := f.GetXattr(name)
					must(t, err)
					used += 16 + len(name) + len(value) + 6 // an entry, with alignment
				}
				require.True(t, used <= 4096 || !want || padding > 4096, "padding %d: %d bytes", padding, used)
			})
		}
	}
}

func TestRangesAreVerifiedWithAnyAmountOfMetadata(t *testing.T) {
	body := randomBody(3 * block)
	worlds(t, func(t *testing.T, w *world) {
		for padding := 2800; padding < 4600; padding += 50 {
			o := w.named(t, swift.Path{Account: "a", Container: "c", Object: fmt.Sprint(padding)})
			must(t, put(o, stamp(1), body, "X-Object-Meta-Padding", strings.Repeat("x", padding)))
			require.True(t, hasBlockChecksums(t, o) || padding > 3100 && padding < 4096, "padding %d", padding)
			wantBody(t, o, body)
			invertByte(t, w, o, body, 5)
			got, err := readRange(t, o, 1, 10, false)
			require.Error(t, err, "padding %d", padding)
			require.Empty(t, got)
		}
	})
}

// maxUnsummedLength is a length that gets no block checksums.
const maxUnsummedLength = 8 << 10

// After any other error the proxy would resume a download that began with corrupt bytes.
func TestVerifyReportsCorruptionIfQuarantineFails(t *testing.T) {
	w, body := deviceWorld(t, device{noLog: true}, 1), randomBody(2*block)
	o := w.object(t)
	must(t, put(o, stamp(1), body))
	invertByte(t, w, o, body, 0)
	f, err := o.Open(diskfile.OpenOptions{})
	must(t, err)
	defer f.Close()
	w.disk().SetRule("sick", disk.Rule{Ops: disk.OpRename, Err: host.ErrIO})
	require.True(t, diskfile.Quarantined(f.Verify(time.Hour)))
	require.NotEmpty(t, objectFiles(t, w, o), "the quarantine has failed")
}

func TestLargeFileWithoutRoomHasChecksumFile(t *testing.T) {
	w, body := simWorld(t, disk.Config{XattrLimit: 4096}, 1), randomBody(16<<20+1)
	o, d := w.object(t), w.device(t)
	dir := path.Join(d.Path, "block_checksums", "objects")
	sumsFiles := func() int {
		entries, _ := w.host.FS.ReadDir(dir)
		return len(entries)
	}
	sweep := func() int {
		w.clock.now = w.clock.now.Add(2 * time.Hour)
		d.RemoveOldTemporary(pol)
		return sumsFiles()
	}
	must(t, put(o, stamp(1), body, "X-Object-Meta-Padding", strings.Repeat("x", 3500)))
	withDataFile(t, w, o, func(f host.File) {
		overflowed, err := diskfile.Overflowed(f)
		require.False(t, overflowed, err)
	})
	require.True(t, hasBlockChecksums(t, o))
	require.Equal(t, 1, sweep())

	must(t, w.host.FS.RemoveAll(path.Dir(dir))) // as on a device of an earlier release
	require.False(t, hasBlockChecksums(t, o))
	out, err := o.Audit(fullAudit())
	must(t, err)
	require.True(t, out.ChecksumsAdded)

	invertByte(t, w, o, body, 5*block)
	got, err := readRange(t, o, 1, 10, false)
	must(t, err)
	require.Equal(t, body[1:10], got)
	got, err = readRange(t, o, 5*block, 5*block+10, false)
	require.Error(t, err)
	require.Empty(t, got)
	require.Zero(t, sweep(), "the object has been quarantined")
}
