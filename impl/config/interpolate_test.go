package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPathsAndEscapedValuesAreLiteral(t *testing.T) {
	for _, text := range []string{"é b%(x)s#c?", "100%", "a%%b", "%(here)s"} {
		f, err := Parse("[a]\ndir = %(here)s/srv\nkey = "+Escape(text), "/"+text+"/a.conf")
		require.NoError(t, err)
		s := f.Section("a")
		s.Set("argument", text)
		for key, want := range map[string]string{"dir": "/" + text + "/srv", "__file__": f.Path, "key": text, "argument": text} {
			require.Equal(t, want, s.String(key, ""))
		}
		require.NoError(t, f.Err())
	}
}
