package recon

import (
	"context"
	"encoding/json"

	"apus/impl/storage/secretusage"
)

// secretUsage returns the report of what "apus root-secret" has recorded on this node's devices.
func (f *filter) secretUsage(server secretusage.Server) report {
	if server != secretusage.Object && server != secretusage.Container {
		return nil
	}
	return func(context.Context) (any, error) {
		status, err := secretusage.ReadStatus(f.host, f.disks, server)
		if err != nil {
			return nil, err
		}
		text, err := json.Marshal(status)
		return encoded(text), err
	}
}
