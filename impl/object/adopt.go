package object

import (
	"net/http"

	"apus/impl/client/metaupdate"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

// The commit of an atomic update and its abort have one timestamp. In a strong policy, a device that has lost
// data may have voted for either. It then adopts the commit: it writes that metadata again as tentative, which
// leaves the decision to a proxy. See package metaupdate.

// adoptAfterReplication adopts if a replicated POST has brought one of the two, and the device has the other.
func (c *call) adoptAfterReplication() error {
	sent := c.Header.Get(metaupdate.PhaseHeader)
	if sent == "" || !c.policy.Strong || !c.boolHeader(swift.BackendReplication) {
		return nil
	}
	f, err := c.obj.Open(c.openOptions())
	if err != nil {
		return err
	}
	f.Close()
	switch stored := f.MetaMetadata[metaupdate.PhaseHeader]; {
	case f.Timestamp() != c.time:
	case metaupdate.IsAbort(stored, c.time) && metaupdate.IsCommit(sent, c.time):
		return c.adopt(f, c.metadata())
	case metaupdate.IsCommit(stored, c.time) && metaupdate.IsAbort(sent, c.time):
		return c.adopt(f, f.MetaMetadata.Clone())
	}
	return nil
}

// adoptAfterLoss adopts the commit in f if the device may have quarantined its abort, and reports whether it has.
// Only reads do so, because a vote on a POST would count towards the commit.
func (c *call) adoptAfterLoss(f *diskfile.File, lost swift.Timestamp) bool {
	return !restores(f, lost) && !lost.After(f.Timestamp()) && (c.Method == http.MethodGet || c.Method == http.MethodHead) &&
		metaupdate.IsCommit(f.MetaMetadata[metaupdate.PhaseHeader], f.Timestamp()) && c.adopt(f, f.MetaMetadata.Clone()) == nil
}

// restores reports whether the object in f, or its absence, makes up for lost metadata.
func restores(f *diskfile.File, lost swift.Timestamp) bool {
	return f == nil || lost.IsZero() || metaupdate.Restores(f.Metadata[metaupdate.PhaseHeader], f.Timestamp(), lost)
}

func (c *call) adopt(f *diskfile.File, committed diskfile.Metadata) error {
	at, phase := metaupdate.Adopt(f.Timestamp())
	committed[diskfile.KeyTimestamp], committed[metaupdate.PhaseHeader] = at.Internal(), phase
	delete(committed, diskfile.KeyContentType)
	delete(committed, diskfile.KeyContentTime)
	c.chooseContentType(f, committed, swift.Timestamp{})
	if err := c.obj.WriteMetadata(at, committed); !swift.Is(err, swift.Conflict) {
		return err
	}
	return nil
}
