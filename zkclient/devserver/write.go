package devserver

import (
	"fmt"
	"slices"
	"strings"

	"baton/zkclient/devserver/tree"
	"baton/zkclient/devserver/wire"
)

// anyVersion is the version in a request that matches every znode version.
const anyVersion = -1

// noEvent is the event type of a change that fires no watch.
const noEvent wire.EventType = 0

// fireWatches sends an event to the connections that watch the znode or its parent.
func (p *processor) fireWatches(e watchEvent) {
	parent, _ := tree.Split(e.Path)
	switch e.Type {
	case wire.EventNodeDataChanged:
		p.watches.Changed(e.Path, p.queueEvent)
	case wire.EventNodeCreated:
		p.watches.Created(e.Path, parent, p.queueEvent)
	case wire.EventNodeDeleted:
		p.watches.Deleted(e.Path, parent, p.queueEvent)
	}
}

// transaction is a group of changes that share one zxid and are applied atomically.
type transaction struct {
	zxid   int64
	millis int64
	undo   []func()
	events []watchEvent
	sync   bool // the transaction must be synced to disk
}

// beginTx starts a transaction. As in ZooKeeper, even a failed transaction consumes a zxid.
func (p *processor) beginTx() *transaction {
	p.db.zxid++
	return &transaction{zxid: p.db.zxid, millis: p.now.UnixMilli()}
}

func (tx *transaction) rollback() {
	for _, undo := range slices.Backward(tx.undo) {
		undo()
	}
}

// commitTx completes a transaction and fires its watches.
func (p *processor) commitTx(tx *transaction) {
	if tx.sync {
		p.sync = true // the current batch must be synced to disk
	}
	for _, e := range tx.events {
		p.fireWatches(e)
	}
}

// applyChange validates and applies one change. result is the encoded body of the reply. It records
// the undo function and the watch event in tx. Every change needs a disk sync, except for new data in
// an ephemeral znode.
func (p *processor) applyChange(c *conn, tx *transaction, request wire.Change) (result []byte, code wire.Code) {
	change, event, code := p.prepareChange(c, request)
	if code != wire.OK || request.Op == wire.OpCheck {
		return nil, code
	}
	n := p.db.tree.Get(change.Path)
	setsEphemeralData := change.Kind == tree.SetData && n.IsEphemeral()
	if !setsEphemeralData {
		tx.sync = true
	}
	undo, err := p.db.tree.Apply(change, tx.zxid, tx.millis)
	if err != nil {
		panic(fmt.Sprintf("cannot apply a validated change: %v", err))
	}
	tx.undo = append(tx.undo, undo)
	if event != noEvent {
		tx.events = append(tx.events, watchEvent{Type: event, Path: change.Path})
	}
	return p.encodeResult(request.Op, change.Path), wire.OK
}

// encodeResult returns the body of the reply to a successful change of the znode at path.
func (p *processor) encodeResult(op wire.Op, path string) []byte {
	var body wire.Encoder
	switch op {
	case wire.OpDelete: // the reply has no body
	case wire.OpCreate:
		body.String(path)
	case wire.OpCreate2:
		body.String(path)
		body.Stat(p.db.tree.Get(path).Stat())
	default:
		body.Stat(p.db.tree.Get(path).Stat())
	}
	return body.Bytes()
}

// prepareChange validates a request and converts it into a tree change. It also returns the watch
// event to fire, if any, and an error code. The checks run in the same order as in ZooKeeper.
func (p *processor) prepareChange(c *conn, r wire.Change) (change tree.Change, event wire.EventType, code wire.Code) {
	switch r.Op {
	case wire.OpCreate, wire.OpCreate2:
		change, code = p.prepareCreate(c, r)
		return change, wire.EventNodeCreated, code
	case wire.OpDelete:
		change = tree.Change{Kind: tree.Delete, Path: r.Path}
		return change, wire.EventNodeDeleted, p.checkDelete(c, r)
	case wire.OpSetData:
		change = tree.Change{Kind: tree.SetData, Path: r.Path, Data: r.Data}
		return change, wire.EventNodeDataChanged, p.checkUpdate(c, r, wire.PermWrite)
	case wire.OpCheck:
		return tree.Change{}, noEvent, p.checkUpdate(c, r, wire.PermRead)
	}

	// The remaining operation is setACL.
	if !tree.ValidPath(r.Path) {
		return change, noEvent, wire.BadArguments
	}
	rules, ok := resolveACL(r.ACL, c.ids)
	if !ok {
		return change, noEvent, wire.InvalidACL
	}
	return tree.Change{Kind: tree.SetACL, Path: r.Path, ACL: rules}, noEvent, p.checkUpdate(c, r, wire.PermAdmin)
}

// checkUpdate validates the path, permission and version for a change to an existing znode.
func (p *processor) checkUpdate(c *conn, r wire.Change, perm int32) wire.Code {
	if !tree.ValidPath(r.Path) {
		return wire.BadArguments
	}
	n, code := p.lookupAuthorized(c, r.Path, perm)
	if code != wire.OK {
		return code
	}
	version := n.Version
	if r.Op == wire.OpSetACL {
		version = n.Aversion
	}
	if r.Version != anyVersion && r.Version != version {
		return wire.BadVersion
	}
	return wire.OK
}

// prepareCreate validates a create request and converts it into a tree change. It appends the sequence
// number to the path of a sequential znode.
func (p *processor) prepareCreate(c *conn, r wire.Change) (change tree.Change, code wire.Code) {
	if r.Mode < wire.ModePersistent || r.Mode > wire.ModeEphemeralSequential {
		return change, wire.BadArguments
	}
	if !strings.Contains(r.Path, "/") || strings.ContainsRune(r.Path, 0) {
		return change, wire.BadArguments
	}
	rules, ok := resolveACL(r.ACL, c.ids)
	if !ok {
		return change, wire.InvalidACL
	}
	parentPath, _ := tree.Split(r.Path)
	parent, code := p.lookupAuthorized(c, parentPath, wire.PermCreate)
	if code != wire.OK {
		return change, code
	}

	path := r.Path
	sequential := r.Mode&wire.ModePersistentSequential != 0 // ModeEphemeralSequential has this bit too
	if sequential {
		path = fmt.Sprintf("%s%010d", path, parent.Creates)
	}
	switch {
	case !tree.ValidPath(path):
		return change, wire.BadArguments
	case p.db.tree.Get(path) != nil:
		return change, wire.NodeExists
	case parent.IsEphemeral():
		return change, wire.NoChildrenForEphemerals
	}

	change = tree.Change{Kind: tree.Create, Path: path, Data: r.Data, ACL: rules}
	if r.Mode&wire.ModeEphemeral != 0 {
		change.Owner = c.session.Load().ID
	}
	return change, wire.OK
}

// checkDelete validates a delete request. The delete permission comes from the ACL of the parent.
func (p *processor) checkDelete(c *conn, r wire.Change) wire.Code {
	if !strings.Contains(r.Path, "/") || strings.ContainsRune(r.Path, 0) || tree.Reserved(r.Path) {
		return wire.BadArguments
	}
	parentPath, _ := tree.Split(r.Path)
	parent := p.db.tree.Get(parentPath)
	n := p.db.tree.Get(r.Path)
	switch {
	case parent == nil:
		return wire.NoNode
	case !aclAllows(parent.ACL, c.ids, wire.PermDelete):
		return wire.NoAuth
	case n == nil:
		return wire.NoNode
	case r.Version != anyVersion && r.Version != n.Version:
		return wire.BadVersion
	case n.NumChildren() > 0:
		return wire.NotEmpty
	}
	return wire.OK
}

// handleWrite executes a single write request.
func (p *processor) handleWrite(c *conn, op wire.Op, d *wire.Decoder, body *wire.Encoder) wire.Code {
	tx := p.beginTx()
	r, _ := wire.DecodeChange(op, d) // ok is always true for a write operation
	if d.Err() != nil {
		return wire.MarshallingError
	}
	result, code := p.applyChange(c, tx, r)
	if code == wire.OK {
		p.commitTx(tx)
	}
	body.Raw(result)
	return code
}

// handleMulti applies several changes atomically and encodes one result per change. If a change
// fails, earlier changes report OK, the failed change reports its error, and later changes report
// RuntimeInconsistency. The reply header reports success in both cases.
func (p *processor) handleMulti(c *conn, d *wire.Decoder, body *wire.Encoder) wire.Code {
	tx := p.beginTx()
	requests, code := decodeMulti(d)
	if code != wire.OK {
		return code
	}
	var results wire.Encoder
	for i, r := range requests {
		if r.Op == wire.OpCreate2 { // within a multi, ZooKeeper 3.8 answers create2 like create
			r.Op = wire.OpCreate
		}
		result, code := p.applyChange(c, tx, r)
		if code != wire.OK {
			tx.rollback()
			encodeMultiFailure(body, len(requests), i, code)
			return wire.OK
		}
		results.MultiHeader(wire.MultiHeader{Op: r.Op})
		results.Raw(result)
	}
	p.commitTx(tx)
	body.Raw(results.Bytes())
	body.MultiHeader(wire.EndMulti)
	return wire.OK
}

// decodeMulti decodes the operations of a multi request. It rejects reads and setACL.
func decodeMulti(d *wire.Decoder) ([]wire.Change, wire.Code) {
	var requests []wire.Change
	for {
		header := d.MultiHeader()
		if d.Err() != nil {
			return nil, wire.MarshallingError
		}
		if header.Done {
			return requests, wire.OK
		}
		request, ok := wire.DecodeChange(header.Op, d)
		if !ok || header.Op == wire.OpSetACL || d.Err() != nil {
			return nil, wire.MarshallingError
		}
		requests = append(requests, request)
	}
}

// encodeMultiFailure encodes the results of a multi request in which the operation at failedIndex has failed.
func encodeMultiFailure(body *wire.Encoder, count, failedIndex int, code wire.Code) {
	for i := range count {
		result := wire.OK
		switch {
		case i == failedIndex:
			result = code
		case i > failedIndex:
			result = wire.RuntimeInconsistency
		}
		body.MultiHeader(wire.MultiHeader{Op: wire.OpError, Err: result})
		body.Int32(int32(result))
	}
	body.MultiHeader(wire.EndMulti)
}
