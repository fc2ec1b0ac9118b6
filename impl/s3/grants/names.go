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

// CopyNames takes over the display names of other lists. The last one takes precedence.
func (l *List) CopyNames(from ...*List) {
	for _, other := range from {
		for id, name := range other.names {
			l.SetName(id, name)
		}
	}
}

// meanings maps the ids and names in the list to ids. A name that several users share means the
// first of them, unless it is an id itself.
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

// Resolve replaces each name in a list from a client with the id that it stands for in the first
// of the known lists that has it. A client can thus send back a list that it has read, without
// passing a user's rights to another with the same name.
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
