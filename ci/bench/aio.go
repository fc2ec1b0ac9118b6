package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"apus/ci/bench/load"
	"apus/ci/harness"
)

const replicas = 3

// aioRun is one run of aio.
type aioRun struct {
	*load.Run
	auth, user, key, base, only          string
	asJSON, encryption, tls, consistency bool
}

// aio measures PUT and GET of small and large objects through "apus aio": a complete cluster in one process on
// loopback, with three durable replicas of every object. Its flags select comparisons of two such clusters instead.
func aio(r *load.Run) func(context.Context) error {
	b, f := &aioRun{Run: r}, r.Flags
	r.BinaryFlag()
	r.RoundFlags(5, 2*time.Second)
	f.StringVar(&b.auth, "auth", "", "measure the cluster with this auth URL instead of starting one")
	f.StringVar(&b.user, "user", load.User, "user, with --auth")
	f.StringVar(&b.key, "key", load.Key, "the user's key, with --auth")
	f.BoolVar(&b.asJSON, "json", false, "print rows as JSON lines")
	f.BoolVar(&b.encryption, "encryption", false, "compare 64 MiB objects in clusters with and without encryption")
	f.BoolVar(&b.tls, "tls", false, "compare clusters with and without mutual TLS between their nodes")
	f.BoolVar(&b.consistency, "consistency", false, "compare an eventually and a strongly consistent cluster")
	f.StringVar(&b.only, "only", "", "with --consistency or --versioning: run only the workloads whose names contain this text, such as \"strong GET of 4 KiB\"")
	r.ProgramFlag(&b.base, "versioning", "", "compare versioned keys in a strong policy with those of this other apus `binary`")
	r.Require(func() error {
		for _, group := range [][]string{{"consistency", "encryption", "tls", "versioning", "json"}, {"auth", "encryption", "tls", "versioning"}} {
			if set := slices.DeleteFunc(group, func(name string) bool { return !f.Changed(name) }); len(set) > 1 {
				return fmt.Errorf("--%s and --%s exclude each other", set[0], set[1])
			}
		}
		return load.Unless(b.only == "" || b.consistency || b.base != "", "--only requires --consistency or --versioning")
	})
	return func(ctx context.Context) error {
		switch {
		case b.consistency:
			return b.compareConsistency(ctx)
		case b.base != "":
			return b.compareVersioning(ctx)
		case b.encryption:
			return b.compareEncryption(ctx)
		case b.tls:
			return b.compareTLS(ctx)
		}
		return b.measureRates(ctx)
	}
}

// start runs "apus aio" with the given additional flags, and returns its endpoint and its user's S3 key.
// With --auth it returns the endpoint of that cluster instead.
func (b *aioRun) start(name, binary string, flags ...string) (e *load.Endpoint, keys load.Credentials, err error) {
	cluster := &harness.AIO{Auth: b.auth, User: b.user, Key: b.key}
	var cpu func() time.Duration
	if b.auth == "" {
		if cluster, err = b.StartAIO(binary, filepath.Join(b.Dir, name), flags...); err != nil {
			return nil, keys, err
		}
		cpu = func() time.Duration { return load.ProcessCPU(cluster.Process) }
	}
	if e, err = load.Login(cluster.Auth, cluster.User, cluster.Key); err == nil {
		e.Name, e.CPU = name, cpu
	}
	return e, load.Credentials{AccessKey: cluster.User, SecretKey: cluster.Key, Region: "us-east-1"}, err
}

func (b *aioRun) measureRates(ctx context.Context) error {
	var rows []load.Row
	for _, size := range []int{4 << 10, 1 << 20} {
		for _, op := range []load.Operation{load.Put, load.Get} {
			rows = append(rows, load.Row{Op: op, Size: size, Clients: 1}, load.Row{Op: op, Size: size, Clients: 32})
		}
	}
	e, _, err := b.start("aio", b.Binary)
	if err != nil {
		return err
	}
	results, err := b.Compare(ctx, rows, e)
	if err != nil {
		return err
	}
	t, lines := load.NewTable("operation | size | clients | requests | ops/s | MB/s | p50 ms | p99 ms"), json.NewEncoder(os.Stdout)
	for i, r := range rows {
		m := results[i][0].Median()
		megabytes := m.PerSec * float64(r.Size) / 1e6
		if t.Add(r.Op, r.SizeName(), r.Clients, m.Ops, m.PerSec, megabytes, m.P50, m.P99); b.asJSON {
			err = errors.Join(err, lines.Encode(map[string]any{
				"operation": r.Op, "size": r.Size, "clients": r.Clients, "requests": m.Ops, "rounds": b.Rounds,
				"ops_per_s": m.PerSec, "mb_per_s": megabytes, "p50_ms": m.P50.Seconds() * 1e3, "p99_ms": m.P99.Seconds() * 1e3,
			}))
		}
	}
	if !b.asJSON {
		b.Print(t)
	}
	return err
}
