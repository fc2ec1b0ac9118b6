package broker

import (
	"apus/impl/swift"
)

// ContainerInit is the initial state of a new container.
type ContainerInit struct {
	PutTimestamp swift.Timestamp
	Policy       int
	Metadata     Metadata
	Limits       swift.Limits

	// DeleteTimestamp is zero except in a copy of a container that has been deleted before.
	DeleteTimestamp swift.Timestamp
}

// BuildContainer durably creates the database of a new container in f, which must not yet be
// visible to other users.
func (f *File) BuildContainer(account, container string, init ContainerInit) error {
	return f.Build(containerSchema, func(t *Tx) error {
		now := swift.TimestampOf(f.host.Clock.Now())
		if err := t.exec("INSERT INTO policy_stat (storage_policy_index) VALUES (?)", init.Policy); err != nil {
			return err
		}
		if err := t.exec(`INSERT INTO container_info
			(account, container, created_at, id, put_timestamp, status_changed_at, storage_policy_index)
			VALUES (?, ?, ?, ?, ?, ?, ?)`, account, container, now, f.newID(),
			init.PutTimestamp, init.PutTimestamp, init.Policy); err != nil {
			return err
		}
		if !init.DeleteTimestamp.IsZero() {
			if err := t.MergeTimestamps(now, init.PutTimestamp, init.DeleteTimestamp); err != nil {
				return err
			}
		}
		return t.updateMetadata(init.Metadata, init.Limits)
	})
}

// BuildAccount is BuildContainer for an account.
func (f *File) BuildAccount(account string, put swift.Timestamp, metadata Metadata, limits swift.Limits) error {
	return f.Build(accountSchema, func(t *Tx) error {
		now := swift.TimestampOf(f.host.Clock.Now())
		if err := t.exec(`UPDATE account_stat
			SET account = ?, created_at = ?, id = ?, put_timestamp = ?, status_changed_at = ?`,
			account, now, f.newID(), put, put); err != nil {
			return err
		}
		return t.updateMetadata(metadata, limits)
	})
}

// Build durably creates a database from schema and fill in f, which must not yet be visible to
// other users.
func (f *File) Build(schema string, fill func(*Tx) error) error {
	return f.catch(func() error { return f.build(schema, fill) })
}

func (f *File) build(schema string, fill func(*Tx) error) (err error) {
	if f.conn, err = f.openPrivateConn(f.name, true); err != nil {
		return err
	}
	err = f.conn.Exec("BEGIN; " + schema)
	if err == nil {
		err = fill(&Tx{f: f})
	}
	if err == nil {
		err = f.conn.Exec("COMMIT")
	}
	if err == nil {
		err = f.conn.Sync()
	}
	if err == nil {
		err = f.conn.Exec(durablePragmas)
		f.conn.NoReuse = err != nil
	}
	if cerr := f.conn.Close(); err == nil {
		err = cerr
	}
	f.conn = nil
	return err
}
