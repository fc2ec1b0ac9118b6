package grants

import (
	"cmp"
	"encoding/json"

	"apus/impl/lib/pyjson"
)

// storedList is the JSON form of a List. Python Swift ignores the ID fields.
type storedList struct {
	Owner   string
	OwnerID string `json:",omitempty"`
	Grant   []storedGrant
}

type storedGrant struct {
	Permission Permission
	Grantee    string
	GranteeID  string `json:",omitempty"`
}

// Decode parses the stored form, which is the JSON that the package comment shows. Empty text is a list without an
// owner.
func Decode(text string) (*List, error) {
	l := &List{}
	if text == "" {
		return l, nil
	}
	var stored storedList
	err := json.Unmarshal([]byte(text), &stored)
	// user returns the ID of a stored user, and records the display name in l. Without an ID field, the name is the ID.
	user := func(name, id string) string {
		if id != "" {
			l.SetName(id, name)
		}
		return cmp.Or(id, name)
	}
	l.Owner = user(stored.Owner, stored.OwnerID)
	for _, g := range stored.Grant {
		l.Grants = append(l.Grants, Grant{g.Permission, user(g.Grantee, g.GranteeID)})
	}
	return l, err
}

// Encode returns the stored form. It is ASCII, because Python Swift's filter decodes each byte
// of a header as one character, and would not recognize non-ASCII names.
func (l *List) Encode() string {
	// idOf returns the value for OwnerID or GranteeID, which are left out if the name already is the ID.
	idOf := func(user string) string {
		if l.Name(user) == user {
			return ""
		}
		return user
	}
	stored := storedList{l.Name(l.Owner), idOf(l.Owner), []storedGrant{}}
	for _, g := range l.Grants {
		stored.Grant = append(stored.Grant, storedGrant{g.Permission, l.Name(g.Grantee), idOf(g.Grantee)})
	}
	text, _ := pyjson.Format{KeepDEL: true, EscapeHTML: true}.Marshal(stored) // cannot fail for strings
	return string(text)
}
