package console

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/s3/bucketconfig"
	"apus/impl/s3/iamapi"
	"apus/impl/web"
)

// deleteTime bounds a deletion of folders, so that the browser gets a response.
const deleteTime = 20 * time.Second

// deleteObjects deletes the selected objects, and all in the selected folders.
func (v *visit) deleteObjects() (*web.Response, error) {
	var keys []entry
	for _, key := range v.params["objects"] {
		keys = append(keys, entry{Key: decode(key)})
	}
	if slices.ContainsFunc(v.params["folders"], func(folder string) bool { return !strings.HasSuffix(decode(folder), "/") }) {
		return nil, refusal(http.StatusBadRequest, "A folder's name ends in a slash.")
	}
	d, more := v.startDeletion(), false
	err := d.deleteKeys(keys)
	for _, folder := range v.params["folders"] {
		if err == nil && !more {
			more, err = d.deletePrefix(decode(folder))
		}
	}
	text := "Objects deleted: " + formatCount(d.count) + "."
	if err = cmp.Or(err, d.firstRefusal); err != nil {
		return nil, refusal(describe(err).Status, describe(err).Message+" "+text)
	} else if more {
		text += " More are left; delete the folder again to continue."
	}
	return v.done(nil, link("/browse", "bucket", v.param("bucket"), "prefix", v.param("prefix")), text)
}

// deletion deletes many objects for one request. It continues after a refusal, since that concerns only one key.
type deletion struct {
	*visit
	watch host.Stopwatch

	mu           sync.Mutex
	count        int64
	refused      map[string]bool // by key
	firstRefusal error
}

func (v *visit) startDeletion() *deletion {
	return &deletion{visit: v, watch: host.StartStopwatch(), refused: map[string]bool{}}
}

// deletePrefix deletes the objects with a prefix, and reports whether it has run out of time.
func (d *deletion) deletePrefix(prefix string) (more bool, err error) {
	for token := ""; d.watch.Elapsed() < deleteTime; {
		l, err := d.list(false, 5*pageSize, "prefix", prefix, "continuation-token", token)
		if err != nil {
			return false, err
		}
		if token, err = l.NextContinuationToken, d.deleteKeys(l.Entries); err != nil || token == "" {
			return false, err
		}
	}
	return true, nil
}

// deleteKeys deletes each key, or its version if it has an ID, by its own request, because the document of DeleteObjects cannot have every name.
func (d *deletion) deleteKeys(keys []entry) error {
	if slices.ContainsFunc(keys, func(e entry) bool { return e.Key == "" }) { // that would delete the bucket
		return refusal(http.StatusBadRequest, "An object needs a name.")
	}
	var g panics.Group
	g.SetLimit(concurrency)
	for _, e := range keys {
		g.Go(func() error {
			_, err := d.s3(s3Request{method: http.MethodDelete, bucket: d.param("bucket"), key: e.Key, query: []string{"versionId", e.VersionID}}, nil)
			d.mu.Lock()
			defer d.mu.Unlock()
			if err == nil {
				d.count++
			} else if iamapi.HasCode(err, "AccessDenied") {
				d.refused[e.Key] = true
				d.firstRefusal, err = cmp.Or(d.firstRefusal, refusal(http.StatusForbidden, visible(e.Key)+": "+describe(err).Message)), nil
			}
			return err
		})
	}
	return g.Wait()
}

// emptyBucket deletes all objects, versions and delete markers. If it runs out of time, it responds with 202 and the number of those that
// it has deleted, and the script repeats the request.
func (v *visit) emptyBucket() (*web.Response, error) {
	bucket := v.param("bucket")
	if strings.TrimSpace(v.param("confirm")) != bucket {
		return nil, refusal(http.StatusBadRequest, "To confirm, type the name of the bucket: "+bucket)
	}
	d := v.startDeletion()
	more, err := d.deleteAll()
	if !more || d.count == 0 {
		err = cmp.Or(err, d.firstRefusal)
	}
	switch text := "Objects and versions deleted: " + formatCount(d.count) + "."; {
	case err != nil:
		return nil, refusal(describe(err).Status, describe(err).Message+" "+text)
	case more && v.fromScript():
		return web.Text(http.StatusAccepted, strconv.FormatInt(d.count, 10), "text/plain; charset=utf-8"), nil
	case more:
		return v.saved(nil, text+" More are left; empty the bucket again to continue.")
	}
	return v.saved(nil, "The bucket "+bucket+" has been emptied.")
}

// deleteAll reports whether it has run out of time. It deletes the current delete marker of a key last, so that an object
// whose version is locked does not appear again.
func (d *deletion) deleteAll() (more bool, err error) {
	var settings bucketconfig.Versioning
	if d.setting("versioning", &settings) == nil && settings.Status == "" { // a version ID would need other rights, and escape a Deny of DeleteObject
		return d.deletePrefix("")
	}
	var page listing
	var markers []entry
	for d.watch.Elapsed() < deleteTime {
		if page, err = d.list(true, 5*pageSize, "key-marker", page.NextKeyMarker, "version-id-marker", page.NextVersionIDMarker); err != nil {
			return false, err
		}
		var others, later []entry
		for _, e := range page.Entries {
			if e.IsMarker() && e.IsLatest {
				markers = append(markers, e)
			} else {
				others = append(others, e)
			}
		}
		if last := len(markers) - 1; last >= 0 && markers[last].Key == page.NextKeyMarker { // the next page may have more of its versions
			markers, later = markers[:last], markers[last:]
		}
		if err = d.deleteKeys(others); err == nil {
			err = d.deleteKeys(slices.DeleteFunc(slices.Clone(markers), func(e entry) bool { return d.refused[e.Key] }))
		}
		if markers = later; err != nil || page.NextKeyMarker == "" {
			return false, err
		}
	}
	return true, nil
}
