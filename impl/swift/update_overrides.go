package swift

import "strings"

// ApplyUpdateOverrides replaces values in row, the headers of a container update, with the
// overrides among a request's headers and footers. The sysmeta form takes precedence, and
// within one form footers take precedence over headers.
func ApplyUpdateOverrides(row, from, footers map[string]string) {
	for _, prefix := range []string{"x-backend-container-update-override-", "x-object-sysmeta-container-update-override-"} {
		for _, source := range []map[string]string{from, footers} {
			for k, v := range source { // names differ in more than case, so order does not matter
				if len(k) > len(prefix) && strings.EqualFold(k[:len(prefix)], prefix) {
					row[Title("x-"+k[len(prefix):])] = v
				}
			}
		}
	}
}
