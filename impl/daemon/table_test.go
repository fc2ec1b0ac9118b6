package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryKindHasABuilder(t *testing.T) {
	for _, k := range Kinds() {
		require.NotNil(t, k.builder(), k)
	}
	require.Nil(t, Kind("container-polisher").builder())
}
