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

// keyPrefix begins the names of the rows of the writes to a key that have begun at a time. Those that no version's mark leads to have the time zero.
func keyPrefix(destination string, begun swift.Timestamp, key string) string {
	sum := sha256.Sum256([]byte(key))
	return destination + "/" + begun.Normal() + "/" + hex.EncodeToString(sum[:8]) + "/"
}

// scanPrefix begins the name of the row of a scan. It follows those of the tasks that the scan has given out.
func scanPrefix(destination string) string {
	return destination + "/" + swift.Timestamp{}.Normal() + "/scan/"
}

// field returns a part of the row's name.
func (t task) field(i int) string {
	return append(strings.Split(t.row.Name, "/"), "", "", "")[i]
}

func (t task) begun() swift.Timestamp {
	at, _ := swift.ParseTimestamp(t.field(1)) // zero for a name that no proxy has chosen
	return at
}

// scan returns the Config.Scan of a scanBucket.
func (t task) scan() swift.Timestamp {
	at, _ := swift.ParseTimestamp(t.field(3)) // likewise
	return at
}

func (t task) hasVersionID() bool { return t.Version != "" && t.Version != journal.NullVersion }

func (t task) path() swift.Path {
	return swift.Path{Account: t.Account, Container: t.Bucket, Object: t.Key}
}

// stored returns the row of a new task.
func (t task) stored(name string, at swift.Timestamp) rows.Row {
	text, _ := json.Marshal(t) // plain data
	return rows.Row{Name: name, At: at, Value: base64.RawURLEncoding.EncodeToString(text)}
}

// replacing returns the row that replaces that of the task. It outranks the tombstone of one who has read the old row.
func (t task) replacing() rows.Row {
	return t.stored(t.row.Name, swift.NewTimestamp(t.row.At.Ticks()+2, 0))
}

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
