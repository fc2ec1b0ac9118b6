package api

import (
	"context"
	"encoding/json"
	"net/http"

	"apus/conformance/scope"
	"apus/conformance/suite"
	"apus/conformance/target"
)

// Run authenticates and runs the cases, and returns the results in the order of Cases. If the
// context is canceled, it returns the results so far with the context's error.
func Run(ctx context.Context, t *target.Target, o suite.Options) ([]suite.Result, error) {
	if err := t.Authenticate(ctx); err != nil {
		return nil, err
	}
	info, _, err := suite.ReadInfo(ctx, t)
	if err != nil {
		return nil, err
	}
	own := scope.New(o.Name)
	o.Name = own.Name()
	return suite.Run(ctx, own.Swift(t), info, Cases(), o)
}

// entry is one row of a JSON listing.
type entry struct {
	Name         string `json:"name"`
	Subdir       string `json:"subdir"`
	Bytes        int64  `json:"bytes"`
	Count        int64  `json:"count"`
	Hash         string `json:"hash"`
	ContentType  string `json:"content_type"`
	LastModified string `json:"last_modified"`
}

// decodeListing decodes a JSON listing. It returns nil for any other response.
func decodeListing(resp *http.Response) []entry {
	var rows []entry
	if resp.StatusCode == http.StatusOK {
		_ = json.NewDecoder(resp.Body).Decode(&rows)
	}
	return rows
}
