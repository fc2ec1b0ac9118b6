package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strings"

	"apus/faults/plan"
	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/sim/cluster"
	"apus/sim/scenario/harness"
)

const shardsAccount = ".shards_" + cluster.Account

// shardedContainers returns the names of the unsharded, the sharded and the partly sharded
// container.
func shardedContainers() []string { return []string{"whole", "parted", "parting"} }

func shardedPath(container, object string) swift.Path {
	return swift.Path{Account: cluster.Account, Container: container, Object: object}
}

// shard puts the containers in the state in which Swift's sharder would leave them. The root
// of "parted" records its shards as empty. In "parting" the last two shards are created but
// not cleaved, and nothing has happened for two days.
func (s *shardedRun) shard(ctx context.Context) error {
	s.split("parted", shardedShards, 0)
	s.split("parting", shardedShards-2, 1)
	fresh := map[string][]byte{} // by node and file name
	err := s.rootFiles(func(node int, fs host.FS, _, name string) (err error) {
		fresh[fmt.Sprint(node, name)], err = host.ReadFile(fs, name, 1<<20)
		return err
	})
	var rows []broker.Item
	for _, name := range s.names {
		rows = append(rows, broker.ObjectItem(0, broker.Object{Name: name, CreatedAt: s.ago(10).Internal(), Size: 1, ContentType: "text/plain"}))
	}
	s.sendJSON("UPDATE", shardedPath("parting", ""), rows, nil)
	var restarts []func(context.Context) error
	for _, n := range s.c.Nodes() {
		restart, killErr := s.c.Apply(ctx, plan.Event{Kind: "kill", Target: n.Name + "/container"})
		restarts, err = append(restarts, restart), errors.Join(err, killErr)
	}
	if err = errors.Join(err, s.err); err != nil {
		return err
	}
	err = s.rootFiles(func(node int, fs host.FS, container, name string) error {
		f, err := fs.OpenFile(strings.TrimSuffix(name, ".db")+shardedEpoch, host.ReadWrite|host.Create, 0o644)
		if err != nil {
			return err
		}
		if _, err = f.Write(fresh[fmt.Sprint(node, name)]); err == nil && container == "parted" {
			err = fs.Remove(name)
		}
		return errors.Join(err, f.Close())
	})
	for _, restart := range restarts {
		err = errors.Join(err, restart(ctx))
	}
	return errors.Join(err, s.c.AwaitReady(ctx, harness.BootTimeout))
}

// split creates the shards of a container, at any bounds, also within a subdirectory. It fills the
// cleaved ones, and records count as the object count of each.
func (s *shardedRun) split(container string, cleaved int, count int64) {
	at, epoch, root := s.ago(2*24*60*60).Internal(), strings.Trim(shardedEpoch, "_.db"), cluster.Account+"/"+container
	own := broker.ShardRange{
		Name: root, Timestamp: at, MetaTimestamp: at, StateTimestamp: at, State: broker.ShardSharding, Epoch: &epoch, Tombstones: -1,
	}
	ranges, lower := []broker.ShardRange{own}, ""
	for i := range shardedShards {
		shard := swift.Path{Account: shardsAccount, Container: fmt.Sprint(container, "-", i)}
		r := own
		r.Name, r.Lower, r.Epoch, r.State, r.ObjectCount = shard.Account+"/"+shard.Container, lower, nil, broker.ShardActive, count
		if i < shardedShards-1 {
			at := (i + 1) * len(s.names) / shardedShards
			if r.Upper = s.names[at]; s.rng.IntN(2) == 0 && r.Upper+"0" < s.names[at+1] {
				r.Upper += "0" // a bound that is not a name
			}
		}
		if i >= cleaved {
			r.State = broker.ShardCreated
		}
		s.sendJSON(http.MethodPut, shard, []broker.ShardRange{r}, harness.Header{
			"X-Backend-Record-Type": "shard", "X-Backend-Auto-Create": "true", "X-Container-Sysmeta-Shard-Quoted-Root": root,
		})
		for _, name := range s.names {
			if i < cleaved && name > lower && (r.Upper == "" || name <= r.Upper) {
				s.putRow(shard.Container, shard.Account, name)
			}
		}
		ranges, lower = append(ranges, r), r.Upper
	}
	s.sendJSON(http.MethodPut, shardedPath(container, ""), ranges, harness.Header{"X-Backend-Record-Type": "shard"})
}

func (s *shardedRun) sendJSON(method string, container swift.Path, records any, h harness.Header) {
	body, err := json.Marshal(records)
	s.err = errors.Join(s.err, err)
	s.send(method, "container", container, harness.MergeHeaders(harness.MergeHeaders(harness.PolicyHeader(0, s.ago(90)), h), harness.Header{"body": string(body)}))
}

// rootFiles visits the first database file of each replica of the two roots.
func (s *shardedRun) rootFiles(visit func(node int, fs host.FS, container, name string) error) (err error) {
	for i, n := range s.c.Nodes() {
		fs := s.c.ExternalProcess(i, "sharder")
		for _, container := range shardedContainers()[1:] {
			file := s.c.Hasher().Hash(shardedPath(container, "")).String() + ".db"
			err = errors.Join(err, harness.WalkFiles(fs, "/srv/node/"+n.Devices[0]+"/containers", func(name string) error {
				if path.Base(name) != file {
					return nil
				}
				return visit(i, fs, container, name)
			}))
		}
	}
	return err
}
