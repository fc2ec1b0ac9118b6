package sharder

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/impl/client/internalclient"
	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/db/replicator"
	"apus/impl/lib/atrest"
	"apus/impl/policy"
	"apus/impl/swift"
)

// Each container that was sharded automatically has a decision log: a JSON object in this
// container, named by the container's hash. It is only ever changed by conditional writes.
const (
	logAccount   = swift.SharderAccount
	logContainer = "decisions"
)

// decisionLog holds the recent decisions about the shards of one container.
type decisionLog struct {
	Container string     `json:"container"` // quoted
	Sequence  int64      `json:"sequence"`  // the number of writes, which makes each ETag unique
	Decisions []decision `json:"decisions"`

	object    swift.Path
	etag      string // empty if the object does not exist
	encrypted bool
}

// decision holds shard ranges that must be merged together.
type decision struct {
	Timestamp string              `json:"timestamp"`
	Ranges    []broker.ShardRange `json:"ranges"`
}

// expire removes and returns the decisions that are older than reclaim_age. Merging them again could
// restore ranges whose deletion has been reclaimed.
func (l *decisionLog) expire(isOld func(decision) bool) (expired []decision) {
	l.Decisions = slices.DeleteFunc(l.Decisions, func(d decision) bool {
		old := isOld(d)
		if old {
			expired = append(expired, d)
		}
		return old
	})
	return expired
}

func (l *decisionLog) ranges() (all []broker.ShardRange) {
	for _, d := range l.Decisions {
		all = append(all, d.Ranges...)
	}
	return all
}

// decisionLogs reads and writes decision logs.
type decisionLogs struct {
	client *internalclient.Client
	swift  *config.Swift
	rings  replicator.Rings
}

func (s *decisionLogs) objectOf(container swift.Path) swift.Path {
	return swift.Path{Account: logAccount, Container: logContainer, Object: s.swift.Hasher.Hash(container).String()}
}

// read returns the log of a container, which is empty if it does not exist. If the result is stale,
// writing it fails.
func (s *decisionLogs) read(ctx context.Context, container swift.Path) (*decisionLog, error) {
	log := &decisionLog{Container: swift.QuotePath(container.String()), object: s.objectOf(container)}
	req := internalclient.Request(http.MethodGet, log.object)
	req.Header.Set("X-Newest", "true")
	resp, err := s.client.Do(ctx, req, internalclient.OK(http.StatusNotFound))
	if err != nil {
		return nil, err
	}
	body, err := resp.ReadAll(maxResponseSize)
	if err != nil || !resp.OK() {
		return log, err
	}
	if err := json.Unmarshal(body, log); err != nil {
		return nil, fmt.Errorf("%s: %w", log.object, err)
	}
	log.etag = strings.Trim(resp.Header.Get("Etag"), `"`)
	log.encrypted = resp.Header.Get(atrest.CipherHeader) != ""
	return log, nil
}

// write replaces the log if it is still the one that was read.
func (s *decisionLogs) write(ctx context.Context, log *decisionLog) error {
	// A log has only names, times and counts that container databases hold in plaintext. An encrypted
	// one stays encrypted, because only the encryption filter can make the condition match its ETag.
	if !log.encrypted {
		ctx = atrest.WithOverride(ctx)
	}
	log.Sequence++
	body, err := json.Marshal(log)
	if err != nil {
		return err
	}
	req := internalclient.Request(http.MethodPut, log.object)
	req.Header.Set("Content-Type", "application/json")
	req.Body, req.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body)) // not seekable, so not retried
	if log.etag != "" {
		req.Header.Set(swift.BackendIfMatch, `"`+log.etag+`"`)
	} else {
		req.Header.Set(swift.BackendIfNoneMatch, "*")
	}
	_, err = s.client.Send(ctx, req, nil)
	return err
}

// ensureLogContainer creates the container of the logs if no primary has it. It bypasses the internal
// client, whose configuration may not allow it to create the account.
func (p *pass) ensureLogContainer(ctx context.Context) error {
	container := swift.Path{Account: logAccount, Container: logContainer}
	if found := p.send(ctx, request{method: http.MethodHead, to: container}); len(found.bodies) > 0 {
		return nil
	}
	h := http.Header{swift.BackendStoragePolicyIndex: {strconv.Itoa(p.logs.logPolicy().Index)}, swift.BackendAutoCreate: {"true"}}
	return p.send(ctx, request{method: http.MethodPut, to: container, header: h, body: []byte("[]")}).quorum()
}

// logPolicy returns the policy with the lowest index among those that support conditional writes.
// All nodes must choose the same, even while the default policy is being changed.
func (s *decisionLogs) logPolicy() *policy.Policy {
	all := slices.SortedFunc(slices.Values(s.swift.Policies.All()), func(a, b *policy.Policy) int { return a.Index - b.Index })
	for _, p := range all {
		if r, err := s.rings.Ring(p.RingName()); err == nil && r.Replicas() >= 3 && p.Type == policy.Replication && !p.Deprecated {
			return p
		}
	}
	return s.swift.Policies.Default()
}

// remove deletes the log of a container that will make no more decisions.
func (s *decisionLogs) remove(ctx context.Context, container swift.Path) error {
	_, err := s.client.Send(ctx, internalclient.Request(http.MethodDelete, s.objectOf(container)), internalclient.OK(http.StatusNotFound))
	return err
}
