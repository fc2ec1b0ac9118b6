package ssync

import (
	"log/slog"
	"net/http"
	"slices"
	"strconv"

	"apus/impl/lib/atrest"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

// choice selects the local fragments that the job covers.
func (j *Job) choice() (c diskfile.FragmentPrefs) {
	if j.Fragment != nil {
		c = j.Fragment.Local
	}
	return c
}

// content returns the data to send for an open object. It takes ownership of f.
func (w *session) content(f *diskfile.File) (*Content, error) {
	if w.Fragment != nil && w.Fragment.Rebuild != nil {
		defer f.Close()
		return w.Fragment.Rebuild(w.ctx, f)
	}
	b, err := f.Body(diskfile.BodyOptions{})
	if err != nil {
		return nil, err
	}
	return &Content{f.DataMetadata, f.Size, b}, nil
}

// choice selects the fragment that this device should have, or any fragment if the sender did
// not specify one.
func (r *Receiver) choice() (c diskfile.FragmentPrefs) {
	if n, err := strconv.Atoi(r.FragIndex); err == nil && r.Policy.EC != nil {
		c.Only, c.Fragment = true, n
	}
	return c
}

// ResendsFragmentsHeader on an SSYNC request means that the sender returns the receiver's own fragment
// if it cannot rebuild one. Swift's reconstructor does not, so a receiver that requested its non-durable
// fragment again might never get it, and would delete it at the reclaim age.
const ResendsFragmentsHeader = "X-Backend-Ssync-Resends-Fragments"

// localFragment completes localState for an offered fragment that may be stored here as
// non-durable. If the offer is durable, it makes the local fragment durable too. In neither
// case is another copy needed, unless the local fragment is encrypted and the sender resends: an
// offer does not identify the ciphertext, and a failed write may have left another one.
func (x *exchange) localFragment(o *diskfile.Object, offer Offer, l Local) (Local, error) {
	want := x.choice()
	have, err := o.State()
	if err != nil || !want.Only {
		return l, nil // request it; at worst it is sent needlessly
	}
	matches := func(s diskfile.FragmentSet) bool {
		return s.Timestamp == offer.Data && !s.Durable && s.Has(want.Fragment)
	}
	if !slices.ContainsFunc(have.Fragments, matches) {
		return l, nil
	}
	if offer.Nondurable {
		return Local{Data: offer.Data, Meta: latest(l.Meta, offer.Data), ContentType: latest(l.ContentType, offer.Data)}, nil
	}
	if x.SenderResends && isEncrypted(o, offer.Data, want.Fragment, x.Policy.EC.Unique()) {
		return l, nil
	}
	if err := o.Confirm(offer.Data, want.Fragment); err != nil {
		x.log(slog.LevelError, "cannot make a fragment durable", err)
		return l, nil
	}
	return x.readState(o)
}

// isEncrypted reports whether a non-durable fragment is encrypted, or may be because it cannot be read.
func isEncrypted(o *diskfile.Object, at swift.Timestamp, index, unique int) bool {
	only := diskfile.Preference{Timestamp: at}
	for i := range unique {
		if i != index {
			only.Exclude = append(only.Exclude, i)
		}
	}
	f, err := o.Open(diskfile.OpenOptions{Expired: true, Prefs: diskfile.FragmentPrefs{Unconfirmed: true, Prefer: []diskfile.Preference{only}}})
	if err != nil {
		return true
	}
	defer f.Close()
	return f.DataMetadata[atrest.BodyMetaHeader] != ""
}

// isPostToNondurable reports whether head is a POST to an object whose only local fragments
// are non-durable. There is nothing to update yet, and the node that makes the write durable
// has the metadata too.
func (x *exchange) isPostToNondurable(head *Request) bool {
	name, err := swift.ParsePath(head.Path)
	if err != nil || head.Method != http.MethodPost || x.Policy.EC == nil {
		return false
	}
	have, err := x.Device.Object(x.Policy, x.Partition, name).State()
	return err == nil && have.Data == nil && len(have.Fragments) > 0
}

func latest(a, b swift.Timestamp) swift.Timestamp {
	if a.After(b) {
		return a
	}
	return b
}
