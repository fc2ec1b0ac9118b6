package swift

import (
	"errors"
	"strings"
)

// Reserved is the prefix of names that are reserved for filters.
const Reserved = "\x00"

// CheckReserved validates the reserved names in a path: NUL may occur only in a name that
// starts with it, and an object's name is reserved if and only if its container's is. Storage
// servers (storage set) exempt objects in internal accounts, which start with a dot. The error
// text is sent to the client.
func (p Path) CheckReserved(storage bool) error {
	inner := func(s string) bool { return strings.Contains(s, Reserved) && !strings.HasPrefix(s, Reserved) }
	container, object := strings.HasPrefix(p.Container, Reserved), strings.HasPrefix(p.Object, Reserved)
	switch {
	case inner(p.Account):
		return errors.New("Invalid reserved-namespace account")
	case inner(p.Container):
		return errors.New("Invalid reserved-namespace container")
	case p.Object == "", storage && strings.HasPrefix(p.Account, "."):
	case inner(p.Object):
		return errors.New("Invalid reserved-namespace object")
	case container && !object:
		return errors.New("Invalid user-namespace object in reserved-namespace container")
	case object && !container:
		return errors.New("Invalid reserved-namespace object in user-namespace container")
	}
	return nil
}

// SharderAccount holds the decision logs of automatic sharding. They are read by name, so one is in use even if no container lists it.
const SharderAccount = ".sharder"
