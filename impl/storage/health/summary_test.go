package health

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCopiesOnDevicesThatDoNotRespond(t *testing.T) {
	for _, tt := range []struct {
		name          string
		entry         Entry
		good, missing int64
	}{
		{"all respond", Entry{At: 1, Items: 5}, 5, 0},
		{"not compared yet", Entry{}, 0, 0},
		{"one is dead", Entry{At: 1, Items: 5, Unknown: []int{2}}, 0, 5},
		{"two are dead", Entry{At: 1, Items: 5, Unknown: []int{2, 3}}, 0, 10},
		{"one is dead, and another lacks an item", Entry{At: 1, Items: 5, Missing: 1, Lacking: []int{3}, Unknown: []int{2}}, 0, 6},
		{"one has failed after it said what it lacks", Entry{At: 1, Items: 5, Missing: 1, Lacking: []int{2}, Unknown: []int{2}}, 4, 1},
		{"the partition is empty", Entry{At: 1, Unknown: []int{2}}, 0, 0},
	} {
		record := Record{Entries: map[uint32]Entry{7: tt.entry}}
		got := record.event("object", "sda", Compare)
		assert.Equal(t, []int64{tt.good, tt.missing}, []int64{got.Good, got.Missing}, tt.name)
		assert.Equal(t, tt.entry.Missing, record.Summary().Missing, "recon reports only confirmed losses: %s", tt.name)
	}
}
