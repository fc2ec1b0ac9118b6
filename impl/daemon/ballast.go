package daemon

import (
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/storage/ballast"
	"apus/impl/storage/devices"
)

// withBallast returns the file system for a daemon. Without a strong policy, devices have no ballast by default, as in Swift.
func withBallast(fsys host.FS, kind Kind, sw *config.Swift, own *config.Section) host.FS {
	if !kind.HasDevices() {
		return fsys
	}
	var megabytes int64
	if sw.Policies.HasStrong() {
		megabytes = ballast.DefaultLimit >> 20
	}
	if !kind.IsServer() { // all must agree on the size
		megabytes = own.Sibling("app:"+string(kind.Server())).Int("ballast_mb", megabytes, 0, 4096)
	}
	return ballast.Wrap(fsys, devices.ReadConfig(own), own.Int("ballast_mb", megabytes, 0, 4096)<<20)
}
