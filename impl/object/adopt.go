package object

import (
	"apus/impl/client/metaupdate"
	"apus/impl/lib/quorum"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

// adoptCommit follows a replicated POST in a strong policy. A device that knows of both the commit of an atomic
// update and its abort may have voted for either before it lost data. It writes the commit's metadata again as
// tentative, which leaves the decision to a proxy; see package metaupdate.
func (c *call) adoptCommit() error {
	sent := c.Header.Get(metaupdate.PhaseHeader)
	if sent == "" || !c.policy.Strong || !c.boolHeader(swift.BackendReplication) {
		return nil
	}
	f, err := c.obj.Open(c.openOptions())
	if err != nil {
		return err
	}
	if f.Close(); f.Timestamp() != c.time || f.MetaMetadata == nil {
		return nil
	}
	md, stored := f.MetaMetadata.Clone(), f.Metadata[metaupdate.PhaseHeader]
	switch {
	case metaupdate.IsAbort(stored, c.time) && metaupdate.IsCommit(sent, c.time):
		md = c.metadata()
	case !metaupdate.IsCommit(stored, c.time):
		return nil
	case !metaupdate.IsAbort(sent, c.time): // unless the device may have quarantined the abort
		lost, err := c.obj.LostMetadata()
		if err != nil || lost.After(c.time) || (quorum.State{Meta: c.time, Commit: true}).Restores(lost) {
			return err
		}
	}
	at, phase := metaupdate.Adopt(c.time)
	md[diskfile.KeyTimestamp], md[metaupdate.PhaseHeader] = at.Internal(), phase
	delete(md, diskfile.KeyContentType)
	delete(md, diskfile.KeyContentTime)
	c.chooseContentType(f, md, swift.Timestamp{})
	if err := c.obj.WriteMetadata(at, md); !swift.Is(err, swift.Conflict) {
		return err
	}
	return nil
}
