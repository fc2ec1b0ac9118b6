package node

import (
	"time"

	"apus/impl/swift"
	"apus/sim/engine"
	"apus/sim/model"
)

// scriptStep is one request of the script.
type scriptStep struct {
	subject         subject
	op              model.NodeOp
	update          updateMode
	required        bool // later steps depend on it, so retry on failure
	afterCheckpoint bool // first wait for the checkpoint of the write-ahead log
	concurrent      bool // sent together with the previous step
	large           bool // the body is too large for the write-ahead log
}

// checkpointDelay is the idle time after which the write-ahead log has been checkpointed.
const checkpointDelay = 3 * time.Second

// updateMode selects the container server that a request tells the object server to update.
type updateMode int

const (
	noUpdate          updateMode = iota
	updateReachable              // accepts the row immediately
	updateUnreachable            // the update goes to async_pending
)

// crashScript returns a fixed script with every kind of request that changes the state of a
// storage node.
func crashScript() []scriptStep {
	const objects, rows, containers, accounts = ofObjects, ofRows, ofContainers, ofAccounts
	far := engine.Epoch.Unix() + 1000*24*3600
	steps := []scriptStep{
		{subject: accounts, op: model.NodeOp{Kind: model.DBPut, Name: nodeAccount}, required: true},
		{subject: containers, op: model.NodeOp{Kind: model.DBPut, Name: nodeContainer}, required: true},
		{subject: objects, op: model.NodeOp{Kind: model.NodePut, Name: "o1"}, update: updateReachable},
		{subject: objects, op: model.NodeOp{Kind: model.NodeHashes, Name: "o1"}},
		{subject: objects, op: model.NodeOp{Kind: model.NodePut, Name: "o1"}, update: updateReachable},
		{subject: objects, op: model.NodeOp{Kind: model.NodePost, Name: "o1", Type: 77}, update: updateReachable},
		{subject: objects, op: model.NodeOp{Kind: model.NodePost, Name: "o1"}},
		{subject: objects, op: model.NodeOp{Kind: model.NodeHashes, Name: "o1"}},
		{subject: objects, op: model.NodeOp{Kind: model.NodePut, Name: "o2", DeleteAt: far}, update: updateUnreachable},
		{subject: objects, op: model.NodeOp{Kind: model.NodeDelete, Name: "o1"}, update: updateReachable},
		{subject: objects, op: model.NodeOp{Kind: model.NodeHashes, Name: "o1"}},
		{subject: objects, op: model.NodeOp{Kind: model.NodePut, Name: "o1"}},
		{subject: objects, op: model.NodeOp{Kind: model.NodeDelete, Name: "o2"}, update: updateUnreachable},
		{subject: objects, op: model.NodeOp{Kind: model.NodeHashes, Name: "o2"}},
		{subject: objects, op: model.NodeOp{Kind: model.NodePut, Name: "o4"}, update: updateUnreachable},
		{subject: objects, op: model.NodeOp{Kind: model.NodeDelete, Name: "o3"}},
		{subject: objects, op: model.NodeOp{Kind: model.NodePut, Name: "o3", IfNone: true}},
		{subject: objects, op: model.NodeOp{Kind: model.NodePost, Name: "o3", DeleteAt: far}},
		{subject: objects, op: model.NodeOp{Kind: model.NodeDelete, Name: "o3"}},
		// By now the updater has synced the device once, as it does when it starts.
		{subject: objects, op: model.NodeOp{Kind: model.NodePut, Name: "o3"}, afterCheckpoint: true},
		// Concurrent writes share a sync or wait for each other's.
		{subject: objects, op: model.NodeOp{Kind: model.NodePut, Name: "o5"}, large: true},
		{subject: objects, op: model.NodeOp{Kind: model.NodePut, Name: "o6"}, large: true, concurrent: true},
		{subject: objects, op: model.NodeOp{Kind: model.NodePost, Name: "o5"}},
		{subject: objects, op: model.NodeOp{Kind: model.NodeDelete, Name: "o6"}, concurrent: true},
		{subject: rows, op: model.NodeOp{Kind: model.RowPut, Name: "r1"}, afterCheckpoint: true},
		{subject: rows, op: model.NodeOp{Kind: model.RowPut, Name: "r2"}},
		{subject: rows, op: model.NodeOp{Kind: model.RowList}},
		{subject: rows, op: model.NodeOp{Kind: model.RowDelete, Name: "r1"}},
		{subject: rows, op: model.NodeOp{Kind: model.RowMerge, Name: "r2"}},
		{subject: rows, op: model.NodeOp{Kind: model.RowPut, Name: "r3"}},
		{subject: rows, op: model.NodeOp{Kind: model.RowPut, Name: "r4"}},
		{subject: rows, op: model.NodeOp{Kind: model.RowPut, Name: "r5"}, concurrent: true},
		{subject: containers, op: model.NodeOp{Kind: model.DBPost, Name: nodeContainer}},
		{subject: rows, op: model.NodeOp{Kind: model.RowMerge, Name: "r1"}},
		{subject: rows, op: model.NodeOp{Kind: model.RowList}},
		{subject: containers, op: model.NodeOp{Kind: model.DBPut, Name: "d"}},
		{subject: containers, op: model.NodeOp{Kind: model.DBPut, Name: "d"}},
		{subject: containers, op: model.NodeOp{Kind: model.DBDelete, Name: "d"}},
		{subject: containers, op: model.NodeOp{Kind: model.DBPut, Name: "d"}},
		{subject: containers, op: model.NodeOp{Kind: model.DBDelete, Name: "d"}},
		{subject: accounts, op: model.NodeOp{Kind: model.DBPut, Name: "AUTH_other"}},
	}
	for i := range steps {
		if o := &steps[i].op; !o.Kind.Reads() {
			o.Timestamp, o.Value = scriptTimestamp(i), scriptValue(i, steps[i].large)
		}
	}
	return steps
}

// maxScriptBody is the maximum size of a body in the script, and maxLogged that of a body in
// the object server's write-ahead log.
const (
	maxScriptBody = 128 << 10
	maxLogged     = 64 << 10
)

// scriptValue returns the value of the n-th write.
func scriptValue(n int, large bool) model.ValueID {
	for client := 0; ; client++ {
		if v := model.NewValueID(1, client, n); !large || valueSize(v) > maxLogged {
			return v
		}
	}
}

// scriptTimestamp returns the timestamp of the n-th write.
func scriptTimestamp(n int) string {
	const apart = swift.TicksPerSecond / 100
	return swift.NewTimestamp(swift.TimestampOf(engine.Epoch).Ticks()+int64(n+1)*apart, 0).Normal()
}

// scriptReads returns reads of everything that the script touches.
func scriptReads() []scriptStep {
	var out []scriptStep
	read := func(s subject, kind model.NodeKind, names ...model.Name) {
		for _, n := range names {
			out = append(out, scriptStep{subject: s, op: model.NodeOp{Kind: kind, Name: n}})
		}
	}
	read(ofObjects, model.NodeGet, "o1", "o2", "o3", "o4", "o5", "o6")
	read(ofRows, model.RowList, "")
	read(ofContainers, model.DBHead, nodeContainer, "d")
	read(ofAccounts, model.DBHead, nodeAccount, "AUTH_other")
	return out
}
