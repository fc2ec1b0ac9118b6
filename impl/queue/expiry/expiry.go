// Package expiry defines the object-expirer's queue: the account, container and row names on
// which proxies, object servers and the expirer must agree.
package expiry

import (
	"fmt"
	"strings"

	"apus/impl/assert"
	"apus/impl/config"
	"apus/impl/swift"
)

// Queue is the object-expirer's queue. It consists of containers in an internal account, a
// hundred for each divisor interval (usually a day), with one row "<delete
// at>-<account>/<container>/<object>" per object.
type Queue struct {
	Account string
	Divisor int64 // seconds
}

// AsyncDeleteType is the content type of rows for objects that are to be deleted although they
// have no X-Delete-At.
const AsyncDeleteType = "application/async-deleted"

const (
	account = "expiring_objects"
	divisor = 86400
	// shards is the number of containers over which the rows of one interval are spread, by
	// the object's hash.
	shards = 100
	// MaxDeleteAt is the largest time that fits into ten digits.
	MaxDeleteAt = 9_999_999_999
)

// ReadQueue reads the (deprecated) settings expiring_objects_container_divisor
// and expiring_objects_account_name from a section.
func ReadQueue(s *config.Section) Queue {
	return Queue{
		Account: "." + s.String("expiring_objects_account_name", account),
		Divisor: s.Int("expiring_objects_container_divisor", divisor, shards+1, MaxDeleteAt),
	}
}

// Container returns the queue container for an object that expires at deleteAt (Unix seconds).
// h is the hash of the object's path.
func (q Queue) Container(deleteAt int64, h swift.Hash) string {
	shard := int64(0)
	for _, b := range h {
		shard = (shard*256 + int64(b)) % shards
	}
	due := deleteAt/q.Divisor*q.Divisor - shard
	assert.That(due <= max(deleteAt, 0), "a queue container is due no later than its rows")
	return FormatTime(due)
}

// FormatTime formats a time for the queue: ten digits, so that strings sort numerically.
func FormatTime(seconds int64) string {
	return fmt.Sprintf("%010d", min(max(seconds, 0), MaxDeleteAt))
}

// Row returns the name of an object's row in the queue.
func Row(deleteAt int64, name swift.Path) string {
	return FormatTime(deleteAt) + "-" + strings.TrimPrefix(name.String(), "/")
}
