package general

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"apus/sim/cluster"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// addReferences lets the owners put symlinks and manifests into the shared containers. Unlike those
// of other users, they can lead to the vault. It returns the targets of the symlinks that everyone may follow.
func (f *fuzzer) addReferences(ctx context.Context) (links map[string]string, err error) {
	put := func(user reference.User, name, body string, h harness.Header) {
		if status, text, sendErr := f.clients[user].Do(ctx, http.MethodPut, "/"+sharedContainer+"/"+name, body, h); err == nil && status/100 != 2 {
			err = fmt.Errorf("PUT %s: %d %.100s (%v)", name, status, text, sendErr)
		}
	}
	put(reference.Owner, "manifest?multipart-manifest=put", fmt.Sprintf(`[{"path": "vault/%s"}]`, vaultSegment), nil)
	put(reference.Owner, "c", "", pick(f.rng, harness.Header{"X-Object-Manifest": "vault/s"}, harness.Header{"X-Symlink-Target": "vault/secret"}))
	links = map[string]string{}
	for _, user := range []reference.User{reference.Owner, reference.Stranger} {
		account, target := pick(f.rng, cluster.Account, strangerAccount), sharedContainer+"/"+pick(f.rng, "a", "b", "b")
		put(user, "b", "", harness.Header{"X-Symlink-Target": sharedContainer + "/a"})
		put(user, "link", "", harness.Header{"X-Symlink-Target": target, "X-Symlink-Target-Account": account})
		own := map[reference.User]string{reference.Owner: cluster.Account, reference.Stranger: strangerAccount}[user]
		links["/v1/"+own+"/"+sharedContainer+"/link"] = "/v1/" + account + "/" + target
	}
	return links, err
}

// checkSymlinks checks that each symlink returns the same as its target.
func (f *fuzzer) checkSymlinks(ctx context.Context, links map[string]string) {
	head := func(path string) string {
		if resp := f.send(ctx, "symlink", f.newRequest(reference.Anonymous, http.MethodHead, path)); resp != nil {
			return resp.Status + " with ETag " + resp.Header.Get("Etag")
		}
		return ""
	}
	for _, link := range slices.Sorted(maps.Keys(links)) {
		got, want := head(link), head(links[link])
		tooLong := strings.HasSuffix(links[link], "/b") && strings.HasPrefix(got, "409") // with the link to a version
		if got != want && !tooLong && !f.failed() {
			f.violate("model/content", link, "the symlink %s returns %s, but its target %s returns %s", link, got, links[link], want)
		}
	}
}
