package sharder

import (
	"context"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/client/internalclient"
	"apus/impl/config"
	"apus/impl/lib/atrest"
	"apus/impl/middleware/filtertest"
	"apus/impl/swift"
	"apus/impl/web"
)

// encryptingProxy stores one object, as a pipeline with the encryption filter would.
type encryptingProxy struct {
	body      string
	encrypted bool
}

func (p *encryptingProxy) Serve(ctx context.Context, req *web.Request) *web.Response {
	switch {
	case req.Method == http.MethodGet && p.body == "":
		return web.Empty(http.StatusNotFound)
	case req.Method == http.MethodGet && p.encrypted:
		return filtertest.Response(http.StatusOK, p.body, "Etag", "plain", atrest.CipherHeader, atrest.Cipher)
	case req.Method == http.MethodGet:
		return filtertest.Response(http.StatusOK, p.body, "Etag", "plain")
	case p.encrypted && atrest.Overridden(ctx): // the condition is compared with the ciphertext's ETag
		return web.Empty(http.StatusPreconditionFailed)
	}
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return web.FromError(err)
	}
	p.body, p.encrypted = string(body), !atrest.Overridden(ctx)
	return web.Empty(http.StatusCreated)
}

func TestDecisionLogIsEncryptedOnlyIfItAlreadyWas(t *testing.T) {
	for encrypted, body := range map[bool]string{true: "{}", false: ""} {
		proxy := &encryptingProxy{body: body, encrypted: encrypted}
		logs := &decisionLogs{client: internalclient.New(proxy, internalclient.Config{Clock: filtertest.NewClock(0)}), swift: &config.Swift{}}
		for sequence := range int64(3) {
			log, err := logs.read(t.Context(), swift.Path{Account: "a", Container: "c"})
			require.NoError(t, err)
			require.Equal(t, sequence, log.Sequence)
			require.NoError(t, logs.write(t.Context(), log))
			require.Equal(t, encrypted, proxy.encrypted)
		}
	}
}
