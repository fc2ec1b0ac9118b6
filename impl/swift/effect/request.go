package effect

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"apus/impl/swift"
	"apus/impl/swift/objectlock"
)

// Request is a request of the Swift API.
type Request struct {
	Method string
	Path   swift.Path
	Query  url.Values
	Header http.Header
	// Declared replaces what the method means, but not what the header adds to that. It is ignored
	// unless its first effect is on the key of Path, and changes that key if and only if the method can.
	Declared []Effect
	// CopyOf holds the source of a copy and, if that is a symlink, the object to which it has led.
	CopyOf []Target
}

// Writes reports whether a request with a method can change anything.
func Writes(method string) bool {
	return method != http.MethodGet && method != http.MethodHead && method != http.MethodOptions
}

// Effects returns what the request does. The result is never empty.
func (r *Request) Effects() []Effect {
	on := TargetOf(r.Path)
	var effects []Effect
	switch {
	case Applies(r.Declared, r.Method, on):
		effects = slices.Clone(r.Declared)
	case r.Path.IsObject():
		effects = r.onObject(on)
	case r.Path.IsContainer():
		effects = r.onContainer(on)
	default:
		effects = r.onAccount(on)
	}
	switch stores := r.Method == http.MethodPut || r.Method == http.MethodPost; {
	case stores && r.Path.IsObject():
		return r.withMetadata(effects, on)
	case stores && r.Path.IsContainer():
		return r.withSettings(effects, on)
	}
	return effects
}

// Applies reports whether declared effects can be those of a request. They are not if a filter has copied
// the request that had them, and has changed its key or turned a read into a write.
func Applies(declared []Effect, method string, on Target) bool {
	return len(declared) > 0 && declared[0].On.SameKey(on) && declared[0].Kind.Changes() == Writes(method)
}

func (r *Request) onAccount(on Target) []Effect {
	switch r.Method {
	case http.MethodGet, http.MethodHead:
		return []Effect{{Kind: List, On: on}}
	case http.MethodDelete:
		return []Effect{{On: on}, {Kind: Destroy, On: on, Need: Implied}}
	}
	return []Effect{{On: on}}
}

func (r *Request) onContainer(on Target) []Effect {
	switch r.Method {
	case http.MethodGet:
		return listing(r.Path, r.Query)
	case http.MethodHead: // it counts all objects
		return listing(r.Path, nil)
	case http.MethodPut:
		return []Effect{{Kind: Configure, On: on, Action: "CreateBucket"}}
	case http.MethodPost:
		return nil // it does what its header says
	case http.MethodDelete:
		return []Effect{{Kind: Destroy, On: on}}
	}
	return []Effect{{On: on}}
}

// listing returns the effects of a container's listing.
func listing(container swift.Path, query url.Values) []Effect {
	e := Effect{Kind: List, On: TargetOf(container), Listing: url.Values{"prefix": query["prefix"], "delimiter": query["delimiter"], "max-keys": query["limit"]}}
	if dir := query.Get("path"); query.Has("path") { // it overrides both
		if dir != "" {
			dir = strings.TrimRight(dir, "/") + "/"
		}
		e.Listing["prefix"], e.Listing["delimiter"] = []string{dir}, []string{"/"}
	}
	switch _, role := objectlock.BucketOf(container.Container); role {
	case objectlock.Versions:
		return []Effect{{On: e.On}}
	case objectlock.Parts: // their names reveal the keys of all versions and uploads
		versions, uploads := e, e
		versions.Action, uploads.Action = "ListBucketVersions", "ListBucketMultipartUploads"
		return []Effect{e, versions, uploads}
	}
	return []Effect{e}
}

func (r *Request) onObject(on Target) []Effect {
	var effects []Effect
	switch r.Method {
	case http.MethodGet, http.MethodHead:
		return []Effect{{Kind: Read, On: on}}
	case http.MethodPut:
		effects = []Effect{{Kind: Add, On: on}}
	case http.MethodPost:
		effects = []Effect{{Kind: Alter, On: on}}
	case http.MethodDelete:
		if on.Version == "" {
			return []Effect{{Kind: Hide, On: on}}
		}
	default:
		return []Effect{{On: on}}
	}
	if on.Version != "" {
		effects = append(effects, Effect{Kind: Destroy, On: on})
	}
	if on.Part { // its upload may be open
		effects = append(effects, Effect{Kind: Destroy, On: on, Action: "AbortMultipartUpload"})
	}
	return effects
}

// withMetadata adds what the header of an object's PUT or POST does.
func (r *Request) withMetadata(effects []Effect, on Target) []Effect {
	if r.Header["X-Delete-At"] != nil || r.Header["X-Delete-After"] != nil { // no one authorizes the expirer
		effects = append(effects, Effect{Kind: Hide, On: on.Current(), Need: Incidental})
	}
	tagged := r.Header.Get(objectlock.TagsPrefix) != ""
	if tagged {
		effects = append(effects, ForAction("PutObjectTagging", on.Current(), Incidental))
	}
	for i := range r.CopyOf {
		if i == 0 {
			effects[0].CopyOf = &r.CopyOf[0]
		} else {
			effects = append(effects, Effect{Kind: Add, On: on, Need: Incidental, CopyOf: &r.CopyOf[i]})
		}
		if tagged {
			effects = append(effects, ForAction("GetObjectTagging", r.CopyOf[i], Incidental))
		}
	}
	return r.withLinks(effects, on)
}

// withLinks adds the targets of a symlink or a dynamic large object. The slo filter reads the segments of a new manifest itself.
func (r *Request) withLinks(effects []Effect, on Target) []Effect {
	for _, name := range [...]string{"X-Symlink-Target", "X-Object-Sysmeta-Symlink-Target"} { // before and after the symlink filter
		for _, value := range r.Header[name] {
			to := TargetOf(pathIn(cmp.Or(swift.Unquote(r.Header.Get(name+"-Account")), on.Account), value))
			toOwnVersion := to.SameKey(on) && to.Version != "" && !to.Part // as the versioning filter links every key
			if value != "" && !toOwnVersion {
				effects = append(effects, Effect{Kind: Refer, On: to, Need: Incidental})
			}
		}
	}
	for _, value := range r.Header["X-Object-Manifest"] {
		if value != "" {
			effects = append(effects, dynamicManifest(pathIn(on.Account, value))...)
		}
	}
	return effects
}

// dynamicManifest returns the effects of storing the manifest of the objects whose names begin with segments.Object.
func dynamicManifest(segments swift.Path) []Effect {
	prefix, own := url.Values{"prefix": {segments.Object}}, KeysWith(segments)
	var parts []Effect
	if bucket, role := objectlock.BucketOf(segments.Container); role != objectlock.Current { // a prefix of their names is no prefix of keys
		keys := KeysWith(swift.Path{Account: segments.Account, Container: bucket})
		versions := keys
		versions.Version = AnyVersion
		prefix, parts = nil, []Effect{{Kind: Refer, On: keys}, {Kind: Refer, On: versions}}
	}
	effects := slices.Concat(listing(swift.Path{Account: segments.Account, Container: segments.Container}, prefix), []Effect{{Kind: Refer, On: own}}, parts)
	for i := range effects {
		effects[i].Need = Incidental
	}
	return effects
}

// pathIn parses a header's value of the form container/object.
func pathIn(account, value string) swift.Path {
	container, object, _ := strings.Cut(strings.TrimPrefix(swift.Unquote(value), "/"), "/")
	return swift.Path{Account: account, Container: container, Object: object}
}

// KeysWith returns the keys of a container that begin with p.Object.
func KeysWith(p swift.Path) Target {
	return Target{Account: p.Account, Bucket: p.Container, Key: p.Object, Prefix: true}
}

// OnEveryKey returns the effects of reading, writing and deleting any key of a container.
func OnEveryKey(account, container string) []Effect {
	all := KeysWith(swift.Path{Account: account, Container: container})
	return []Effect{{Kind: Read, On: all}, {Kind: Add, On: all}, {Kind: Hide, On: all}}
}

// withSettings adds what the header of a container's PUT or POST does.
func (r *Request) withSettings(effects []Effect, on Target) []Effect {
	for _, name := range slices.Sorted(maps.Keys(r.Header)) {
		for _, action := range actionsOfHeader(name) {
			if !slices.ContainsFunc(effects, func(e Effect) bool { return e.Action == action }) {
				effects = append(effects, ForAction(action, on, Required))
			}
		}
	}
	for _, name := range [...]string{"X-Versions-Location", "X-History-Location", "X-Container-Sysmeta-Versions-Location"} {
		for _, value := range r.Header[name] {
			if archive := pathIn(on.Account, value).Container; archive != "" { // legacy versioning moves objects to and from it
				effects = append(effects, OnEveryKey(on.Account, archive)...)
			}
		}
	}
	if effects == nil {
		return []Effect{ForAction("PutBucketTagging", on, Required)}
	}
	return effects
}

// actionsOfHeader returns the S3 actions that amount to storing a container's header. The empty one stands for a setting that S3 lacks.
func actionsOfHeader(header string) []string {
	name := strings.TrimPrefix(strings.TrimPrefix(header, "X-"), "Remove-")
	has := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
	switch {
	case strings.HasSuffix(name, "Versions-Location"), name == "History-Location":
		return []string{"", "PutBucketVersioning"}
	case has("Versions-"), has("History-"), has("Container-Sysmeta-Versions-"):
		return []string{"PutBucketVersioning"}
	case has("Container-Meta-Access-Control-"):
		return []string{"PutBucketCORS"}
	case has("Container-Meta-Web-"):
		return []string{"PutBucketWebsite"}
	case has("Container-Meta-Quota-"), has("Container-Meta-Temp-Url-"):
		return []string{""}
	case has("Container-Meta-"):
		return []string{"PutBucketTagging"}
	case name == "Container-Read", name == "Container-Write":
		return []string{"", "PutBucketAcl"}
	case has("Container-"):
		return []string{""}
	}
	return nil
}
