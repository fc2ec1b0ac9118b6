package iam

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSecretsAreFound(t *testing.T) {
	const configured, raw = "dGhlIGZpbHRlcidzIHNlY3JldCBoYXMgMzIgYnl0ZXM=", "the filter's secret has 32 bytes"
	key := accessKey(1).SecretAccessKey
	for _, tc := range []struct {
		place  string
		writes []string
		want   string
	}{
		{inLog, []string{"key=" + key + "\n"}, key},
		{onDisk, []string{key[:5], key[5:9], key[9:]}, key},
		{onDisk, []string{accessKey(2).SecretAccessKey}, ""},
		{onDisk, []string{configured}, configured},
		{inLog, []string{raw}, raw},
		{inConfig, []string{configured}, ""},
		{inConfig, []string{configured, key}, key},
	} {
		var now time.Duration
		s := newSecrets(func() time.Duration { return now })
		require.NoError(t, s.addFilterSecret("[filter:iam]\nsecrets = "+configured+"\n"))
		for _, text := range tc.writes {
			s.observe(tc.place, "", []byte(text))
		}
		now = searchDelay
		s.observe(tc.place, "", nil)
		s.add(secret{text: key}) // as late as a client can learn of one
		now += searchDelay + 1
		s.observe(tc.place, "", nil)
		require.Len(t, s.waiting, 1, "searched writes are dropped")
		require.Equal(t, tc.want, s.finish()[tc.place].found, "%+v", tc)
	}
}
