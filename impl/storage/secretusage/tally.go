package secretusage

import "strconv"

// Counts holds the number of stored copies that depend on one secret. Each replica counts.
type Counts struct {
	DataFiles int64 `json:"data_files"` // objects and fragments
	MetaFiles int64 `json:"meta_files"`
	Rows      int64 `json:"rows"`
	// Pending counts async pending files, rows in pending files, and records in write-ahead logs.
	Pending int64 `json:"pending"`
}

// Total returns the sum of the counts.
func (c Counts) Total() int64 { return c.DataFiles + c.MetaFiles + c.Rows + c.Pending }

// Tally is what a pass has left behind.
type Tally struct {
	Secrets map[string]Counts `json:"secrets,omitempty"`
	// Unencrypted counts the .data files with a client's data in plaintext.
	Unencrypted int64 `json:"unencrypted"`
	// Quarantined counts quarantined objects and databases. They are never served and are not examined.
	Quarantined int64 `json:"quarantined"`
	Rewrapped   int64 `json:"rewrapped"`
	// Errors counts what could not be read or rewrapped. Messages describes the first few.
	Errors   int64    `json:"errors"`
	Messages []string `json:"messages,omitempty"`
}

const maxMessages = 10

// Count adds c to the counts of a secret.
func (t *Tally) Count(secret string, c Counts) {
	if t.Secrets == nil {
		t.Secrets = map[string]Counts{}
	}
	had := t.Secrets[secret]
	t.Secrets[secret] = Counts{had.DataFiles + c.DataFiles, had.MetaFiles + c.MetaFiles, had.Rows + c.Rows, had.Pending + c.Pending}
}

// Fail counts an error.
func (t *Tally) Fail(err error) { t.Add(Tally{Errors: 1, Messages: []string{err.Error()}}) }

// Add adds another tally.
func (t *Tally) Add(other Tally) {
	for secret, c := range other.Secrets {
		t.Count(secret, c)
	}
	t.Unencrypted += other.Unencrypted
	t.Quarantined += other.Quarantined
	t.Rewrapped += other.Rewrapped
	t.Errors += other.Errors
	t.Messages = append(t.Messages, other.Messages[:min(len(other.Messages), maxMessages-len(t.Messages))]...)
}

// Name returns the words for a secret in messages.
func Name(secret string) string {
	if secret == "" {
		return "the default root secret"
	}
	return "root secret " + strconv.Quote(secret)
}
