package usertext_test

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/lib/usertext"
)

func TestShellReadsOneWord(t *testing.T) {
	command, want := "printf '<%s>' "+usertext.ShellWord(""), "<>"
	for c := range rune(255) {
		for _, text := range []string{string(c + 1), "a" + string(c+1) + "b"} {
			command, want = command+" "+usertext.ShellWord(text), want+"<"+text+">"
		}
	}
	got, err := exec.Command("sh", "-c", command).Output()
	require.NoError(t, err)
	require.Equal(t, want, string(got))
	require.Equal(t, "/srv/node", usertext.ShellWord("/srv/node"))
}

func TestBecause(t *testing.T) {
	require.Empty(t, usertext.Because("aé", `[^%]`))
	for text, want := range map[string]string{"é%\n": `"%"`, "a\n": `"\n"`, "a\xff": `"\xff"`} {
		require.Equal(t, " because it contains "+want, usertext.Because(text, `[^%\n]`))
	}
}
