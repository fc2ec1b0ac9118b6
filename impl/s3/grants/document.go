package grants

import "encoding/xml"

// Document is the XML form of a List.
type Document struct {
	XMLName xml.Name      `xml:"http://s3.amazonaws.com/doc/2006-03-01/ AccessControlPolicy"`
	Owner   canonicalUser `xml:"Owner"`
	Grants  []grantRow    `xml:"AccessControlList>Grant"`
}

type canonicalUser struct {
	ID          string `xml:"ID,omitempty"`
	DisplayName string `xml:"DisplayName,omitempty"`
}

type grantRow struct {
	Grantee    grantee    `xml:"Grantee"`
	Permission Permission `xml:"Permission"`
}

type grantee struct {
	Space string `xml:"xmlns:xsi,attr"`
	Type  string `xml:"xsi:type,attr"`
	canonicalUser
	URI string `xml:"URI,omitempty"`
}

// Document returns the XML form of the list. As in Python Swift, the ID element of a user holds the user's name. If
// that name would be taken for another user of the list (see meanings), the element holds the real ID instead.
func (l *List) Document() Document {
	meanings := l.meanings()
	shown := func(id string) canonicalUser {
		if name := l.Name(id); meanings[name] == id {
			return canonicalUser{name, name}
		}
		return canonicalUser{id, l.Name(id)}
	}
	d := Document{Owner: shown(l.Owner)}
	for _, g := range l.Grants {
		to := grantee{Space: "http://www.w3.org/2001/XMLSchema-instance", Type: "CanonicalUser", canonicalUser: shown(g.Grantee)}
		if uri := groupURIs()[g.Grantee]; uri != "" {
			to.Type, to.URI, to.canonicalUser = "Group", uri, canonicalUser{}
		}
		d.Grants = append(d.Grants, grantRow{to, g.Permission})
	}
	return d
}
