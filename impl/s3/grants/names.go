package grants

import "cmp"

// Name returns the display name of a user, which is the id unless SetName has set another.
func (l *List) Name(id string) string { return cmp.Or(l.names[id], id) }

// SetName sets the name under which a user is shown and stored, unless name is empty. It has no
// effect on access.
func (l *List) SetName(id, name string) {
	if name == "" || name == id {
		return
	}
	if l.names == nil {
		l.names = map[string]string{}
	}
	l.names[id] = name
}

// CopyNames copies the display names of other lists into l. If several have a name for an ID, the last list wins.
func (l *List) CopyNames(from ...*List) {
	for _, other := range from {
		for id, name := range other.names {
			l.SetName(id, name)
		}
	}
}

// meanings returns a map from each text by which a client can refer to the owner or a grantee, which is an ID or a
// display name, to the ID. An ID always maps to itself, even if it is also another user's name. A name that several
// users share maps to the first of them.
func (l *List) meanings() map[string]string {
	ids := []string{l.Owner}
	for _, g := range l.Grants {
		ids = append(ids, g.Grantee)
	}
	meanings := map[string]string{}
	for _, id := range ids {
		meanings[id] = id
	}
	for _, id := range ids {
		if name := l.Name(id); meanings[name] == "" {
			meanings[name] = id
		}
	}
	return meanings
}

// Resolve replaces the display names in l, a list that a client has sent, with IDs. Document shows names in place of
// IDs, so a client that reads an ACL, edits it and sends it back refers to users by name. Resolve takes the ID from the
// first of the known lists that has the name, so that a user's rights do not pass to another user with the same name.
// Text that is in none of those lists stays unchanged.
func (l *List) Resolve(known ...*List) {
	var all []map[string]string
	for _, other := range known {
		all = append(all, other.meanings())
	}
	resolve := func(text string) string {
		for _, meanings := range all {
			if id := meanings[text]; id != "" {
				return id
			}
		}
		return text
	}
	l.Owner = resolve(l.Owner)
	for i, g := range l.Grants {
		l.Grants[i].Grantee = resolve(g.Grantee)
	}
}
