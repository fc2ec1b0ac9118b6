package docs

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProcedure(t *testing.T) {
	const page = `## Repair

1. Look.

       store1# look --at this
       …
       Found 3 disks on store1 (10.0.0.1), …

2. Think.
3. Act.

       # act
       $ verify

## Other

1. Wrong.

       text
`
	actions, err := Procedure(page, "Repair")
	require.NoError(t, err)
	look := Action{1, "store1#", "look --at this", []string{"…", "Found 3 disks on store1 (10.0.0.1), …"}}
	require.Equal(t, []Action{look, {3, "#", "act", nil}, {3, "$", "verify", nil}}, actions)

	require.True(t, look.Explains("Looking.\nFound 12 disks on store1 (198.51.100.11), all well.\n"))
	require.False(t, look.Explains("Found 3 disks on store2 (10.0.0.1), all well."))
	require.False(t, look.Explains("Found no disks on store1 (10.0.0.1), all well."))

	_, err = Procedure(page, "Other")
	require.ErrorContains(t, err, `shows "text" without a command`)
	_, err = Procedure(page, "Missing")
	require.ErrorContains(t, err, "no numbered steps")
}
