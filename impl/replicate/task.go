package replicate

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"

	"apus/impl/journal"
	"apus/impl/queue/rows"
	"apus/impl/replicate/replica"
	"apus/impl/swift"
)

// task is the value of a row in the queue of a replication target.
type task struct {
	Kind    taskKind `json:"kind"`
	Account string   `json:"account"`
	Bucket  string   `json:"bucket"`
	// Key is, for a scan, the last one that has got its own task.
	Key string `json:"key,omitempty"`
	// Version is the ID that the write has reported or named, if any.
	Version   string            `json:"version,omitempty"`
	Attribute replica.Attribute `json:"attribute,omitempty"`
	// Open reports that the write may take effect later, or never.
	Open bool `json:"open,omitempty"`
	// Failure is why the destination keeps refusing it.
	Failure string `json:"failure,omitempty"`

	row rows.Row
	// inherited reports that the last holder of the lease may have been working on it.
	inherited bool
}

type taskKind string

// The kinds of tasks. Their names are part of the storage format.
const (
	copyVersion    taskKind = "version"
	copyMarker     taskKind = "marker"
	copyRestored   taskKind = "restored"   // the version that the Swift API has made current again
	copyAttributes taskKind = "attributes" // one of a version
	copyKey        taskKind = "key"        // all that the rules select
	scanBucket     taskKind = "scan"       // gives each key a copyKey
)

// keyPrefix returns "<destination>/<begun>/<hash of key>/", which begins the row names of the writes to a key that began
// at a time. A version stores that time in its replication.Mark, so its rows can be found. begun is zero for a task that
// no mark refers to, such as one from a scan.
func keyPrefix(destination string, begun swift.Timestamp, key string) string {
	sum := sha256.Sum256([]byte(key))
	return destination + "/" + begun.Normal() + "/" + hex.EncodeToString(sum[:8]) + "/"
}

// scanPrefix returns "<destination>/0000000000.00000/scan/", which begins the row name of a scan. That row sorts after
// the tasks that the scan has queued, because they have the same time and then a hexadecimal hash.
func scanPrefix(destination string) string {
	return destination + "/" + swift.Timestamp{}.Normal() + "/scan/"
}

// field returns part i of the row's name, which is "<destination>/<begun>/<hash of key>/<random>", or "" if it has none.
func (t task) field(i int) string {
	return append(strings.Split(t.row.Name, "/"), "", "", "")[i]
}

// begun returns the time at which the task's write began. It may be zero; see keyPrefix.
func (t task) begun() swift.Timestamp {
	at, _ := swift.ParseTimestamp(t.field(1)) // zero for a name that no proxy has chosen
	return at
}

// scan returns the timestamp at the end of a scan's row name. It is the Config.Scan of the rules that have asked for the
// scan.
func (t task) scan() swift.Timestamp {
	at, _ := swift.ParseTimestamp(t.field(3)) // likewise
	return at
}

func (t task) hasVersionID() bool { return t.Version != "" && t.Version != journal.NullVersion }

func (t task) path() swift.Path {
	return swift.Path{Account: t.Account, Container: t.Bucket, Object: t.Key}
}

// stored encodes the task as a row with a name and a timestamp. It does not store the row.
func (t task) stored(name string, at swift.Timestamp) rows.Row {
	text, _ := json.Marshal(t) // plain data
	return rows.Row{Name: name, At: at, Value: base64.RawURLEncoding.EncodeToString(text)}
}

// replacing returns a row that overwrites the task's row with the task's current fields. It is two ticks newer, so that
// it survives if a consumer removes the old row at the same time: that tombstone is only one tick newer.
func (t task) replacing() rows.Row {
	return t.stored(t.row.Name, swift.NewTimestamp(t.row.At.Ticks()+2, 0))
}

// tasksOf decodes the rows of a page.
func tasksOf(page rows.Page) ([]task, error) {
	all := make([]task, len(page.Rows))
	for i, r := range page.Rows {
		text, err := base64.RawURLEncoding.DecodeString(r.Value)
		all[i].row = r
		if err == nil {
			err = json.Unmarshal(text, &all[i])
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read the queued task %q: %w", r.Name, err)
		}
	}
	return all, nil
}
