package cluster

import (
	"errors"
	"slices"
	"strings"

	"apus/impl/config"
)

// access says how the proxies authenticate their clients.
type access struct {
	authenticates bool
	// hasAdmin and hasResellerAdmin are also set with Keystone, whose users are not in the configuration.
	hasAdmin, hasResellerAdmin bool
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
			return access{true, true, true}, nil
		case "iam":
			a.authenticates = true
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

// CheckAccess returns an error if s lacks the authentication or the administrators that an earlier spec has.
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
	}
	return nil
}
