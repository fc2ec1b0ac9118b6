package consistency

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// history parses operations on one key, each "METHOD VALUE CALL RETURN [OPTION...]". The
// value "-" is absence.
func history(t *testing.T, text string) (ops []Op) {
	for line := range strings.SplitSeq(text, ";") {
		op := Op{Key: "0/k", Outcome: OK}
		_, err := fmt.Sscan(line, &op.Method, &op.Value, &op.Call, &op.Return)
		require.NoError(t, err, line)
		op.Value = strings.Trim(op.Value, "-")
		for _, option := range strings.Fields(line)[4:] {
			if condition, ok := strings.CutPrefix(option, "if="); ok {
				op.If = condition
			} else if option == "final" {
				op.Final = true
			} else if option == "corrupt" {
				op.Corrupt = true
			} else {
				op.Outcome = Outcome(option)
			}
		}
		if op.Method == methodList {
			op.Key, op.Value, op.Entries = "0/", "", map[string]string{op.Key: op.Value}
		}
		ops = append(ops, op)
	}
	return ops
}

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		name, history string
		kind          Kind
		example       int // number of operations
	}{
		{"sequential", "GET - 0 1; PUT a 2 3; HEAD a 4 5; LIST a 6 7; DELETE - 8 9; GET - 10 11; LIST - 12 13", "", 0},
		{"concurrent writes", "PUT a 0 5; PUT b 1 4; GET a 6 7", "", 0},
		{"late PUT", "PUT a 0 1 indefinite; PUT b 2 3; GET b 4 5; GET a 6 7", "", 0},
		{"late DELETE", "DELETE - 0 1 indefinite; PUT a 2 3; GET a 4 5; GET - 6 7", "", 0},
		{"writes without effect", "PUT a 0 1; PUT b 2 3 indefinite; DELETE - 2 3 indefinite; GET a 4 5", "", 0},
		{"failed read", "PUT a 0 1; GET - 2 3 failed; LIST - 2 3 failed", "", 0},
		{"object before listing", "PUT a 0 1 indefinite; GET a 2 3; LIST - 4 5", "", 0},
		{"listing before object", "PUT a 0 1 indefinite; LIST a 2 3; GET - 4 5", "", 0},
		{"conditions", "PUT a 0 1 if=*; PUT b 2 3 if=* rejected; PUT c 4 5 if=a; PUT d 6 7 if=a rejected; LIST c 8 9", "", 0},
		{"rejected after unseen PUT", "PUT a 0 1 indefinite; PUT b 2 3 if=* rejected", "", 0},
		{"created after late DELETE", "DELETE - 0 1 indefinite; PUT a 2 3; PUT b 4 5 if=*", "", 0},
		{"stale value", "PUT z 0 1; PUT a 2 3; PUT b 4 5; GET a 6 7; GET b 8 9 final", StaleRead, 3},
		{"stale absence", "PUT a 0 1; HEAD - 2 3", StaleRead, 2},
		{"resurrected", "PUT a 0 1; DELETE - 2 3; GET a 4 5", StaleRead, 3},
		{"one stale endpoint", "PUT a 0 1; GET - 2 3 final; GET a 2 3 final", StaleRead, 2},
		{"back in time", "PUT a 0 1; PUT b 2 9; GET b 3 4; GET a 5 6", BackInTime, 4},
		{"indefinite PUT undone", "PUT a 0 1 indefinite; GET a 2 3; GET - 4 5", BackInTime, 3},
		{"lost write", "PUT a 0 1; PUT b 2 3; GET a 4 5 final", LostWrite, 3},
		{"stale listing", "PUT a 0 1; GET a 2 3; LIST - 4 5", StaleListing, 2},
		{"listing back in time", "DELETE - 0 2; LIST a 1 4; PUT a 3 9; LIST - 5 6", StaleListing, 4},
		{"listings disagree", "PUT a 0 2; PUT b 1 3; LIST a 4 6; LIST b 5 7", OtherListing, 4},
		{"corrupt body", "PUT a 0 1; GET a 2 3 corrupt", CorruptBody, 1},
		{"never written", "PUT a 0 1; GET a 2 3; GET x 4 5", Other, 1},
		{"read before write", "GET a 0 1; PUT a 2 3 indefinite", Other, 1},
		{"refused write visible", "PUT a 0 1 if=* failed; GET a 2 3", Other, 1},
		{"two winners", "PUT z 0 1; PUT a 2 3; PUT b 4 6 if=a; PUT c 5 7 if=a", Other, 3},
		{"wrongly rejected", "PUT a 0 1; PUT b 2 3 if=a rejected", Other, 2},
		{"DELETE applied twice", "DELETE - 0 1 indefinite; PUT a 2 3; GET - 4 5; PUT b 6 7; GET - 8 9", Other, 5},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := Check(history(t, c.history), time.Minute)
			if c.kind == "" {
				assert.Empty(t, r.Anomalies)
				return
			}
			require.Len(t, r.Anomalies, 1)
			assert.Equal(t, c.kind, r.Anomalies[0].Kind)
			assert.Len(t, r.Anomalies[0].Example, c.example)
			assert.Equal(t, Anomalous, r.Verdict)
		})
	}
}

func TestVerdict(t *testing.T) {
	rounds := func(n int, format string) []Op {
		var lines []string
		for i := range n {
			lines = append(lines, strings.ReplaceAll(format, "#", fmt.Sprint(i+1)))
		}
		return history(t, strings.Join(lines, ";"))
	}
	const good = "PUT v# #0 #1; GET v# #2 #3; LIST v# #4 #5"
	const unknown = "PUT u# #6 #7 indefinite; DELETE - #8 #9 indefinite"
	assert.Equal(t, Clean, Check(rounds(200, good+";"+unknown), time.Minute).Verdict)
	assert.Equal(t, Undecided, Check(rounds(200, good), 0).Verdict, "timeout")
	assert.Equal(t, Undecided, Check(rounds(2, good), time.Minute).Verdict, "few successes")
	assert.Equal(t, Undecided, Check(append(rounds(10, good), rounds(500, unknown)...), time.Minute).Verdict, "mostly errors")
	assert.Equal(t, Undecided, Check(nil, time.Minute).Verdict)
}
