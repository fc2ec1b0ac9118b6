package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"apus/impl/config"
)

// access says how the proxies authenticate their clients.
type access struct {
	authenticates bool
	// hasAdmin and hasResellerAdmin are also set with Keystone, whose users are not in the configuration.
	hasAdmin, hasResellerAdmin bool
	// iamSecrets decrypt the IAM users in iamContainer.
	iamSecrets   []string
	iamContainer string
}

func (s *Spec) access() (a access, err error) {
	f, err := config.Parse(s.Files[proxyConf], proxyConf)
	if err != nil {
		return a, err
	}
	filters, _, err := f.Pipeline()
	for _, filter := range filters {
		switch filter.Use {
		case "keystoneauth":
			a.authenticates, a.hasAdmin, a.hasResellerAdmin = true, true, true
		case "iam":
			a.authenticates, a.iamContainer = true, filter.Options.String("container", "")
			a.iamSecrets = slices.Concat(filter.Options.List("secrets"), filter.Options.List("retired_secrets"))
		case "tempauth":
			a.authenticates = true
			for _, key := range append(filter.Options.Prefixed("user_"), filter.Options.Prefixed("user64_")...) {
				words := strings.Fields(filter.Options.String(key, ""))
				groups := words[min(1, len(words)):] // after the user's key
				a.hasResellerAdmin = a.hasResellerAdmin || slices.Contains(groups, ".reseller_admin")
				a.hasAdmin = a.hasAdmin || a.hasResellerAdmin || slices.Contains(groups, ".admin")
			}
		}
	}
	return a, err
}

// losesIAMUsers reports whether a keeps the stored users of an earlier configuration, but not all secrets that decrypt them.
func (a access) losesIAMUsers(earlier access) bool {
	isDropped := func(secret string) bool { return !slices.Contains(a.iamSecrets, secret) }
	return len(a.iamSecrets) > 0 && a.iamContainer == earlier.iamContainer && slices.ContainsFunc(earlier.iamSecrets, isDropped)
}

// CheckAccess returns an error if s lacks the authentication, the administrators, the IAM users or the root secrets that an earlier spec has.
func (s *Spec) CheckAccess(earlier *Spec) error {
	const addFirst = `first add another with "apus cluster set proxy-server filter:tempauth 'user_ACCOUNT_NAME=KEY .admin .reseller_admin'"`
	before, _ := earlier.access() // a pipeline that does not work has nothing to lose
	switch after, err := s.access(); {
	case err != nil:
		return err
	case before.authenticates && !after.authenticates:
		return errors.New("the pipeline would have no authentication, so anyone could read and delete all data; keep tempauth or keystoneauth in it")
	case before.hasResellerAdmin && !after.hasResellerAdmin:
		return errors.New("the change removes the last reseller administrator, so nobody could manage accounts; keep tempauth in the pipeline, and " + addFirst)
	case before.hasAdmin && !after.hasAdmin:
		return errors.New("the change removes the last administrator in the configuration; keep tempauth in the pipeline, and " + addFirst)
	case after.losesIAMUsers(before):
		return errors.New(`the change drops a secret that decrypts IAM's users; add it to retired_secrets in the same command; "apus cluster config proxy-server" shows it`)
	}
	return s.checkRootSecrets(earlier)
}

// rootSecrets returns the distinct values of each option that holds a root secret, in any file.
func (s *Spec) rootSecrets() map[string][]string {
	all := map[string][]string{}
	for _, name := range s.FileNames() {
		f, err := config.Parse(s.Files[name], name)
		if err != nil {
			continue // no daemon reads a secret from it
		}
		for _, section := range f.Sections() {
			for _, key := range f.Section(section).Prefixed("encryption_root_secret") {
				if value := f.Section(section).String(key, ""); !slices.Contains(all[key], value) {
					all[key] = append(all[key], value)
				}
			}
		}
	}
	return all
}

// checkRootSecrets returns an error if s lacks a root secret of an earlier spec, or gives its ID to another.
func (s *Spec) checkRootSecrets(earlier *Spec) error {
	before, after := earlier.rootSecrets(), s.rootSecrets()
	for _, key := range slices.Sorted(maps.Keys(before)) {
		if len(after[key]) == 0 {
			return fmt.Errorf(`the change removes %s, which encrypted objects may need; first check that with "apus root-secret status"`, key)
		} else if !slices.Equal(slices.Sorted(slices.Values(before[key])), slices.Sorted(slices.Values(after[key]))) {
			return fmt.Errorf("%s already has another value, which encrypted objects may need; give a new secret a new ID, as in encryption_root_secret_2", key)
		}
	}
	return nil
}
