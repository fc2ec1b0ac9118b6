package diskfile

import (
	"strconv"
	"strings"
	"time"

	"apus/impl/host"
	"apus/impl/swift"
)

// CopyID identifies the open .data file by its name and modification time, so that a replacement
// for a quarantined file has another ID. It is empty for a file so small that it is verified before
// any of it is sent.
func (f *File) CopyID() string {
	if f.Size <= smallBody {
		return ""
	}
	name := strings.Replace(f.name, "#d"+ExtData, ExtData, 1) // a fragment is renamed when it is committed
	return name + "@" + strconv.FormatInt(f.modified.UnixNano(), 10)
}

// OptionsForCopy returns the options that open the file with a CopyID, if it still exists.
func OptionsForCopy(id string) OpenOptions {
	file, _, _ := strings.Cut(id, "@")
	n, _ := ParseName(file)
	want := Preference{Timestamp: n.Timestamp}
	for other := range maxFragment + 1 {
		if other != n.Fragment {
			want.Exclude = append(want.Exclude, other)
		}
	}
	return OpenOptions{Expired: true, Prefs: FragmentPrefs{Prefer: []Preference{want}}}
}

// Verify compares the body with its ETag. It quarantines a corrupt file, and the error is then [Quarantined].
// If it has not reached the end within the given time it returns nil, and the next range that is read
// finishes the verification before its last bytes. f stays open.
func (f *File) Verify(within time.Duration) error {
	b := &Body{f: f, sum: f.newSum()}
	for watch := host.StartStopwatch(); b.pos < f.Size && watch.Elapsed() < within; b.pos += copyBuffer {
		err := b.check(min(f.Size-b.pos, copyBuffer))
		if swift.Is(err, swift.Corrupt) { // even if the quarantine has failed: after a 5xx the proxy would resume its download
			return swift.E("diskfile.Verify", f.obj.Dir, swift.NotFound, &Missing{Quarantined: true})
		}
		if err != nil {
			return err
		}
	}
	if f.verified = b.pos >= f.Size; !f.verified {
		f.verification = b
	}
	return nil
}

// Verifying reports whether Verify has run out of time.
func (f *File) Verifying() bool { return f.verification != nil }

// verifyingRange is a range that finishes the verification of its file. Each read hashes its share of the
// rest of the file, so that the receiver never waits long for the next bytes.
type verifyingRange struct {
	part   bodyRange
	hashed *Body
	err    error // sticky
}

func (r *verifyingRange) Close() error { return nil }

func (r *verifyingRange) Read(buf []byte) (int, error) {
	share, left := r.hashed.f.Size-r.hashed.pos, r.part.end-r.part.pos
	if int64(len(buf)) < left {
		share = int64(float64(share) * float64(len(buf)) / float64(left))
	}
	if share > 0 && r.err == nil {
		r.err = r.hashed.check(share)
		r.hashed.pos += share
	}
	if r.err != nil {
		return 0, r.err
	}
	return r.part.Read(buf)
}
