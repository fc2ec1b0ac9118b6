package auditor

import (
	"apus/impl/storage/diskfile"
	"apus/impl/storage/label"
)

// quarantinesPerSample is how many objects a scan may quarantine after one good sample of the device.
const quarantinesPerSample = 10

// mayQuarantine returns a refusal if most of a sample of the device is corrupt.
func (s *scan) mayQuarantine(d *diskfile.Device) error {
	if s.quarantinesLeft == 0 {
		fsys, hasher := s.host.FS, s.swift.Hasher
		dev := label.Device{FS: fsys, Dir: d.Path, Data: diskfile.LabelData(fsys, hasher, true), Hasher: hasher, SwiftDir: s.swiftDir}
		if r := dev.CheckQuarantine(s.ctx, s.host.Clock.Now()); r != nil {
			return r
		}
		s.quarantinesLeft = quarantinesPerSample
	}
	s.quarantinesLeft--
	return s.ctx.Err() // the sample may be incomplete
}
