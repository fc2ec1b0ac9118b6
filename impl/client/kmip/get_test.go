package kmip

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/client/kmip/ttlv"
)

func response(block ...ttlv.Item) ttlv.Item {
	return ttlv.Structure(ttlv.ResponseMessage, ttlv.Structure(ttlv.BatchItem,
		ttlv.Enumeration(ttlv.ResultStatus, ttlv.ResultStatusSuccess),
		ttlv.Structure(ttlv.ResponsePayload, ttlv.Structure(ttlv.SymmetricKey, ttlv.Structure(ttlv.KeyBlock, block...)))))
}

var (
	raw   = ttlv.Enumeration(ttlv.KeyFormatType, ttlv.KeyFormatTypeRaw)
	value = ttlv.Structure(ttlv.KeyValue, ttlv.Bytes(ttlv.KeyMaterial, []byte("material")))
)

func TestUnusableResponses(t *testing.T) {
	for _, c := range []struct {
		name     string
		response ttlv.Item
		want     string
	}{
		{"request", getRequest("1", "", ""), "no result"},
		{"empty", ttlv.Structure(ttlv.ResponseMessage), "no result"},
		{"wrapped", response(raw, value, ttlv.Structure(ttlv.KeyWrappingData)), "is wrapped"},
		{"other format", response(ttlv.Enumeration(ttlv.KeyFormatType, 7), value), "not in raw format"},
		{"no material", response(raw), "not in raw format"},
	} {
		key, err := parseGetResponse(c.response)
		require.ErrorContains(t, err, c.want, c.name)
		require.Zero(t, key, c.name)
	}
}

func FuzzGetResponse(f *testing.F) {
	f.Add(response(raw, value, ttlv.Enumeration(ttlv.CryptographicAlgorithm, 3), ttlv.Integer(ttlv.CryptographicLength, 64)).Append(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		message, err := ttlv.Read(bytes.NewReader(data))
		if err != nil {
			return
		}
		key, err := parseGetResponse(message)
		require.Equal(t, err == nil, len(key.Material) > 0)
		require.True(t, bytes.Contains(data, key.Material))
	})
}
