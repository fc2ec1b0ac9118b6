package ttlv

import (
	"bytes"
	"encoding/hex"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func unhex(t testing.TB, text string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	require.NoError(t, err)
	return b
}

const sample = "42007801 00000040" +
	"42000d02 00000004 00000008 00000000" +
	"42005c05 00000004 000000ff 00000000" +
	"42000f01 00000018" +
	"42009407 00000003 61626300 00000000" +
	"42004308 00000000"

func TestEncoding(t *testing.T) {
	message := Structure(RequestMessage, Integer(BatchCount, 8), Item{}, Enumeration(Operation, 255),
		Structure(BatchItem, Text(UniqueIdentifier, "abc"), Bytes(KeyMaterial, nil)))
	require.Equal(t, unhex(t, sample), message.Append(nil))

	got, err := Read(bytes.NewReader(unhex(t, sample)))
	require.NoError(t, err)
	require.Equal(t, RequestMessage, got.Tag())
	require.EqualValues(t, 8, got.Find(BatchCount).Number())
	require.EqualValues(t, 255, got.Find(Operation).Number())
	id := got.Find(BatchItem, UniqueIdentifier)
	require.Equal(t, "abc", id.Text())
	require.Nil(t, id.Bytes(), "a Text String is not a Byte String")
	require.Zero(t, id.Number())
	require.False(t, got.Find(UniqueIdentifier).Present())
	require.False(t, got.Find(BatchCount, BatchCount).Present())
}

func TestInvalidMessages(t *testing.T) {
	deep := Structure(BatchItem)
	for range maxDepth {
		deep = Structure(BatchItem, deep)
	}
	for _, c := range []struct{ name, message, want string }{
		{"short header", "420078", "unexpected EOF"},
		{"short body", "42007801 00000010 42000d02", "unexpected EOF"},
		{"HTTP", hex.EncodeToString([]byte("HTTP/1.1 400")), "not a KMIP message"},
		{"too large", "42007801 ffffffff", "the limit is 65536"},
		{"one item too large", "42007801 0000fff9", "the limit is 65536"},
		{"child exceeds parent", "42007801 00000008 42009407 00000001", "longer than its structure"},
		{"partial child", "42007801 00000004 42009407 00000000", "ends within an item"},
		{"short integer", "42007801 00000008 42000d02 00000000", "invalid type or length"},
		{"type 0", "42007801 00000008 42000d00 00000000", "invalid type or length"},
		{"too deep", hex.EncodeToString(deep.Append(nil)), "levels deep"},
	} {
		_, err := Read(bytes.NewReader(unhex(t, c.message)))
		require.ErrorContains(t, err, c.want, c.name)
	}
}

// A message that can be read is written back with the same size and meaning.
func FuzzRead(f *testing.F) {
	f.Add(unhex(f, sample))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := bytes.NewReader(data)
		it, err := Read(r)
		if err != nil {
			return
		}
		encoded := it.Append(nil)
		require.Len(t, encoded, len(data)-r.Len())
		again, err := Read(bytes.NewReader(encoded))
		require.NoError(t, err)
		require.Equal(t, it, again)
	})
}
