package shardranges

import (
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"apus/impl/db/broker"
	"apus/impl/swift"
)

// AccountPrefix precedes the root's account in the account of its shards.
const AccountPrefix = ".shards_"

// Name is the parsed name of a shard: <account>/<root>-<MD5 of parent>-<timestamp>-<index>.
type Name struct {
	Account    string
	Root       string // the root container, without its account
	ParentHash string
	Timestamp  swift.Timestamp
	Index      int
}

// ChildName returns the name for a shard of the container parent, which is root or one of its
// shards.
func ChildName(root swift.Path, parent string, at swift.Timestamp, index int) Name {
	return Name{AccountPrefix + root.Account, root.Container, hashOf(parent), at, index}
}

func (n Name) String() string {
	return fmt.Sprintf("%s/%s-%s-%s-%d", n.Account, n.Root, n.ParentHash, n.Timestamp.Normal(), n.Index)
}

// ParseName parses the name of a shard range. ok is false if it does not have the form of a shard's.
func ParseName(name string) (n Name, ok bool) {
	account, container, _ := strings.Cut(name, "/")
	parts := strings.Split(container, "-")
	last := len(parts) - 1
	if last < 3 {
		return n, false
	}
	at, terr := swift.ParseTimestamp(parts[last-1])
	index, ierr := strconv.Atoi(parts[last])
	return Name{account, strings.Join(parts[:last-2], "-"), parts[last-2], at, index}, terr == nil && ierr == nil
}

func hashOf(container string) string {
	sum := md5.Sum([]byte(container))
	return hex.EncodeToString(sum[:])
}

// IsChild reports whether child was split from parent. Both must belong to the same root.
func IsChild(child, parent broker.ShardRange) bool {
	name, ok := ParseName(child.Name)
	_, container, _ := strings.Cut(parent.Name, "/")
	return ok && name.ParentHash == hashOf(container)
}

// RelatedTo returns a function that reports whether a range is the parent or a child of any of ranges.
func RelatedTo(ranges []broker.ShardRange) func(broker.ShardRange) bool {
	own, parents := map[string]bool{}, map[string]bool{}
	for _, r := range ranges {
		own[hashOf(r.Path().Container)] = true
		if name, ok := ParseName(r.Name); ok {
			parents[name.ParentHash] = true
		}
	}
	return func(r broker.ShardRange) bool {
		name, ok := ParseName(r.Name)
		return ok && own[name.ParentHash] || parents[hashOf(r.Path().Container)]
	}
}
