package tools

import (
	"fmt"
	"strconv"

	"apus/impl/policy"
)

// Policies looks up the values of a --policy option, each a name or an index.
func Policies(all *policy.Set, values []string) (found []*policy.Policy, err error) {
	for _, text := range values {
		p := all.ByName(text)
		if index, err := strconv.Atoi(text); err == nil && all.ByIndex(index) != nil {
			if p != nil && p.Index != index {
				return nil, fmt.Errorf("--policy %s is the name of one policy and the index of another; use another name or index of the one you mean", text)
			}
			p = all.ByIndex(index)
		}
		if p == nil {
			return nil, fmt.Errorf("--policy is %q; it must be the name or index of a policy in swift.conf", text)
		}
		found = append(found, p)
	}
	return found, nil
}
