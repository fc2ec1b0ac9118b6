package archive

import (
	"cmp"
	"fmt"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/impl/swift/effect"
	"apus/impl/web"
)

// This file describes the archive of a container with legacy versioning, and what a write does to it. The legacy
// filter needs that, and so does any filter that authorizes writes before they reach the legacy filter.

// Of returns the name of the archive that a container's settings refer to, or "" if there is none.
// history reports that the mode is history instead of stack.
func Of(c *info.ContainerInfo) (name string, history bool) {
	setting := cmp.Or(c.Sysmeta["versions-location"], c.Versions)
	if setting == "" {
		return "", false
	}
	return ContainerOf(setting), c.Sysmeta["versions-mode"] == "history"
}

// Prefix returns the name prefix of an object's versions in an archive. It begins with the length of the name in
// hexadecimal: the prefix for "photo.jpg" is "009photo.jpg/".
func Prefix(object string) string { return fmt.Sprintf("%03x%s/", len(object), object) }

// WithinLimit reports whether a client that is limited to certain containers may use an archive. It is true for a
// client without such a limit. The check is needed because an archive may hold versions from other containers.
func WithinLimit(req *web.Request, account, archive string) bool {
	within := req.Meta.WithinLimit
	return within == nil || within(account, archive)
}

// Effects returns what a write of an object does to its versions in an archive. The write either restores a
// version or adds one.
func Effects(archive string, object swift.Path, restores bool) []effect.Effect {
	versions := effect.KeysWith(swift.Path{Account: object.Account, Container: archive, Object: Prefix(object.Object)})
	if restores {
		return []effect.Effect{
			{Kind: effect.Read, On: versions, Need: effect.Incidental},
			{Kind: effect.Hide, On: versions, Need: effect.Incidental},
		}
	}
	return []effect.Effect{{Kind: effect.Add, On: versions, Need: effect.Incidental}}
}

// DeleteEffects returns what the DELETE of an object does to the archive of its container, for a filter that
// authorizes several deletions before the first. ok is false if the client is limited to other containers.
func DeleteEffects(req *web.Request, container *info.ContainerInfo, object swift.Path) (_ []effect.Effect, ok bool) {
	archive, history := Of(container)
	if archive == "" {
		return nil, true
	}
	return Effects(archive, object, !history), WithinLimit(req, object.Account, archive)
}
