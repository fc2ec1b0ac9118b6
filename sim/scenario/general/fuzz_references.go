package general

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"apus/impl/daemon"
	"apus/sim/cluster"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

func (f *fuzzer) putShared(ctx context.Context, user reference.User, name, body string, h harness.Header) error {
	status, text, err := f.clients[user].Do(ctx, http.MethodPut, "/"+sharedContainer+"/"+name, body, h)
	if status/100 != 2 {
		return fmt.Errorf("PUT %s: %d %.100s (%v)", name, status, text, err)
	}
	return nil
}

// addVaultReferences lets the owner put manifests and a symlink into its shared container. Unlike those
// of other users, they can lead to the vault.
func (f *fuzzer) addVaultReferences(ctx context.Context) error {
	return errors.Join(
		f.putShared(ctx, reference.Owner, "manifest?multipart-manifest=put", fmt.Sprintf(`[{"path": "vault/%s"}]`, vaultSegment), nil),
		f.putShared(ctx, reference.Owner, "c", "", pick(f.rng, harness.Header{"X-Object-Manifest": "vault/s"}, harness.Header{"X-Symlink-Target": "vault/secret"})),
	)
}

// addReferences also adds chains of symlinks between the accounts, and returns the target of each first link.
func (f *fuzzer) addReferences(ctx context.Context) (links map[string]string, err error) {
	links, err = map[string]string{}, f.addVaultReferences(ctx)
	for _, user := range []reference.User{reference.Owner, reference.Stranger} {
		account, target := pick(f.rng, cluster.Account, strangerAccount), sharedContainer+"/"+pick(f.rng, "a", "b", "b")
		err = errors.Join(err,
			f.putShared(ctx, user, "b", "", harness.Header{"X-Symlink-Target": sharedContainer + "/a"}),
			f.putShared(ctx, user, "link", "", harness.Header{"X-Symlink-Target": target, "X-Symlink-Target-Account": account}),
		)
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

// runExpirer runs the expirer, which finds a new container of its queue only after that has reported to its account.
func (f *fuzzer) runExpirer(ctx context.Context) {
	f.sweep(ctx, sweep{kind: daemon.ContainerUpdater})
	f.sweep(ctx, sweep{kind: daemon.ObjectExpirer})
}

// checkVault checks that no request has left the expirer a deletion in the vault.
func (f *fuzzer) checkVault(ctx context.Context) {
	f.runExpirer(ctx)
	for _, name := range []string{"secret", hiddenName, vaultSegment} {
		status, _, err := f.clients[reference.Owner].Do(ctx, http.MethodHead, "/vault/"+name, "", nil)
		if f.report.Checks++; status != http.StatusOK && !f.failed() {
			f.fail("model/missing", f.newRequest(reference.Owner, http.MethodHead, "/vault/"+name), "gets %d (%v) after the requests of other users", status, err)
		}
	}
}
