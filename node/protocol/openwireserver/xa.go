package openwireserver

import (
	"encoding/hex"
	"errors"
	"fmt"
	"hash/maphash"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/node/broker"
	"baton/node/protocol/openwire"
)

// parseXA is the inverse of transactionName for XA transactions.
func parseXA(name string) (*openwire.TransactionID, bool) {
	parts := strings.Split(name, ":")
	if len(parts) != 3 {
		return nil, false
	}
	format, formatErr := strconv.ParseInt(parts[0], 10, 32)
	global, globalErr := hex.DecodeString(parts[1])
	branch, branchErr := hex.DecodeString(parts[2])
	if errors.Join(formatErr, globalErr, branchErr) != nil {
		return nil, false
	}
	return &openwire.TransactionID{
		Kind:                openwire.XATransactionID,
		FormatID:            int32(format),
		GlobalTransactionID: string(global),
		BranchQualifier:     string(branch),
	}, true
}

// javaConnectionID matches the IDs from the Java client's IdGenerator: a prefix, a port, the start time,
// the number of the generator and the number of the connection. The first three identify the process.
var javaConnectionID = regexp.MustCompile(`^(.*-\d+-\d+)-\d+:\d+$`)

// processID returns a hash that is equal for the connections of one Java process, or 0 for other clients.
func (c *conn) processID() uint64 {
	match := javaConnectionID.FindStringSubmatch(c.client.ConnectionID.Value)
	if match == nil {
		return 0
	}
	return maphash.String(c.p.seed, match[1])
}

// isPrepared reports whether id names a prepared XA transaction. Sends and acknowledgements for
// such a transaction are replays.
func (c *conn) isPrepared(id openwire.TransactionID) bool {
	return id.Kind == openwire.XATransactionID && c.Session.XA.IsPrepared(transactionName(id))
}

// xaReadOnly is XA_RDONLY, the result of preparing a transaction that has nothing to commit.
const xaReadOnly = 3

// handleXA executes an XA operation of a transaction manager, including XA recovery. A rollback first
// cancels a pending prepare, and is complete if that leaves no open transaction.
func (c *conn) handleXA(info *openwire.TransactionInfo, name string) error {
	receipt := ""
	if info.ResponseRequired {
		receipt = string(openwire.Append(nil, &openwire.IntegerResponse{CorrelationID: info.CommandID}))
	}
	if info.Operation == txRollback {
		canceled := c.Session.XA.CancelPrepare(name)
		if canceled && !c.Session.JMS.IsOpen(name) {
			c.replay.endTransaction(info.TransactionID)
			c.writeReceipt(receipt)
			return nil
		}
	}

	tx := xaStatus{
		name:     name,
		open:     c.Session.JMS.IsOpen(name),
		prepared: c.Session.XA.IsPrepared(name),
	}
	switch info.Operation {
	case txRecover:
		c.sendPreparedList(info.CommandID)
		return nil
	case txBegin:
		if tx.prepared {
			return c.sendResponse(&info.BaseCommand)
		}
		return c.startBranch(info, name)
	case txEnd:
		if tx.prepared {
			return c.sendResponse(&info.BaseCommand)
		}
		return c.endBranch(info, name)
	case txPrepare:
		return c.prepareXA(info, tx, receipt)
	case txCommitOnePhase, txCommit, txRollback, txForget:
		return c.completeXA(info, tx, receipt)
	}
	return &xaException{xaInvalid, fmt.Errorf("unknown XA operation %d", info.Operation)}
}

// xaStatus is the state of an XA transaction before an operation is executed.
type xaStatus struct {
	name     string
	open     bool
	prepared bool
}

// prepareXA prepares an XA transaction. It answers that the transaction is read-only if it has no work.
func (c *conn) prepareXA(info *openwire.TransactionInfo, tx xaStatus, receipt string) error {
	if !tx.open && !tx.prepared {
		return &xaException{xaUnknown, errors.New("unknown XA transaction")}
	}
	hasWork, err := c.Session.XA.Prepare(tx.name, receipt)
	if err != nil {
		return err
	}
	if !hasWork && receipt != "" {
		c.writeCommand(&openwire.IntegerResponse{CorrelationID: info.CommandID, Result: xaReadOnly})
	}
	return nil
}

// completeXA commits or rolls back an XA transaction. It treats a forget operation as a rollback.
func (c *conn) completeXA(info *openwire.TransactionInfo, tx xaStatus, receipt string) error {
	commit := info.Operation == txCommitOnePhase || info.Operation == txCommit
	prepareReplayed := c.replay.endTransaction(info.TransactionID)
	switch {
	case tx.prepared:
		return c.completePrepared(tx.name, commit, receipt)
	case prepareReplayed && !tx.open && info.Operation != txCommitOnePhase:
		// The previous leader completed the transaction, but its response was lost.
		c.writeReceipt(receipt)
		return nil
	case !tx.open:
		return &xaException{xaUnknown, errors.New("unknown XA transaction")}
	case info.Operation == txCommit:
		return &xaException{xaProtocol, errors.New("the transaction is not prepared")}
	case info.Operation == txCommitOnePhase:
		return c.Session.Commit(tx.name, receipt)
	default:
		return c.Session.Rollback(tx.name, receipt)
	}
}

// sendPreparedList answers an XA recovery request with the IDs of the prepared transactions.
func (c *conn) sendPreparedList(commandID int32) {
	list := []openwire.Structure{}
	for _, name := range c.Session.XA.Prepared() {
		if id, ok := parseXA(name); ok {
			list = append(list, id)
		}
	}
	c.writeCommand(&openwire.DataArrayResponse{CorrelationID: commandID, Data: list})
}

// completePrepared commits or rolls back a prepared transaction. It never reports a failure as a
// rollback, because the transaction manager would then not retry.
func (c *conn) completePrepared(name string, commit bool, receipt string) error {
	err := c.Session.XA.Decide(name, commit, receipt)
	switch {
	case err == nil, closesConnection(err):
		return err
	case c.Session.XA.IsPrepared(name):
		return &xaException{xaRetry, err}
	default:
		return &xaException{xaUnknown, err}
	}
}

// xaError converts err to an *xaException, unless it is nil or must close the connection.
func xaError(err error) error {
	var x *xaException
	switch {
	case err == nil, closesConnection(err), errors.As(err, &x):
		return err
	case errors.Is(err, broker.ErrTransaction):
		return &xaException{xaRolledBack, err}
	}
	return &xaException{xaFailed, err}
}

// xaBranches tracks a connection's participation in XA transactions, by transaction name. Other
// connections can join the same transactions.
type xaBranches struct {
	// refused lists the transactions that this connection failed to join. The failure is reported
	// when the client ends the branch, because the client does not wait for a response to its begin
	// command. Another connection may open the transaction in the meantime.
	refused []string
	// done lists the ended branches of a reconnected client, oldest first. Such a client replays
	// every transaction that it has joined, even if another connection has committed it. The listed
	// branches are rolled back when the connection reaches its transaction limit.
	done []string

	memory int // bytes charged to the session
}

// chargeBranches updates the memory of the lists in c.branches. An error ends the connection.
func (c *conn) chargeBranches() error {
	const entryBytes = 32
	branches := &c.branches
	size := 0
	for _, list := range [][]string{branches.refused, branches.done} {
		for _, name := range list {
			size += entryBytes + len(name)
		}
	}
	return c.reserveOrDisconnect(&branches.memory, size)
}

// A branch that ends within replayWindow of a reconnection may be a replay that the transaction
// manager never completes. It is rolled back after replayTimeout, so that it does not occupy
// transaction memory for as long as the connection lives.
const (
	replayWindow  = time.Minute
	replayTimeout = 10 * time.Minute
)

// branchesMax returns the maximum length of each list in xaBranches.
func (c *conn) branchesMax() int { return 2 * max(c.Config().Broker.Limits().Transactions, 1000) }

// startBranch joins an XA transaction. If that fails and the client expects no response, it records the
// failure for endBranch to report.
// It returns errUnexpected, which ends the connection, if too many such failures are recorded.
func (c *conn) startBranch(info *openwire.TransactionInfo, name string) error {
	err := c.recordBegin(c.joinTransaction(name, responseTo(&info.BaseCommand)))
	if err == nil || info.ResponseRequired {
		return err
	}
	if len(c.branches.refused) >= c.branchesMax() {
		return errUnexpected
	}
	c.branches.refused = append(c.branches.refused, name)
	if chargeErr := c.chargeBranches(); chargeErr != nil {
		return chargeErr
	}
	return err
}

// joinTransaction joins an XA transaction. At the transaction limit, it first rolls back the oldest
// replayed branches.
func (c *conn) joinTransaction(name, receipt string) error {
	branches := &c.branches
	for {
		err := c.Session.XA.Join(name, receipt)
		canRetry := errors.Is(err, broker.ErrTransaction) && len(branches.done) > 0
		if !canRetry {
			return err
		}
		_ = c.Session.Rollback(branches.done[0], "") // the transaction may already have ended
		branches.done = branches.done[1:]
	}
}

// endBranch ends this connection's work in an XA transaction. It marks the transaction as failed if the
// connection could not join it. For a reconnected client, it records the branch as a possible replay.
func (c *conn) endBranch(info *openwire.TransactionInfo, name string) error {
	branches := &c.branches
	joinFailed := slices.Contains(branches.refused, name) || !c.Session.JMS.IsOpen(name)
	if joinFailed {
		branches.refused = slices.DeleteFunc(branches.refused, func(n string) bool { return n == name })
		// Open the transaction so that the client's rollback succeeds. After a failed rollback, the
		// client would acknowledge the consumed messages in its next transaction.
		_ = c.joinTransaction(name, "")
		err := errors.New("this connection could not join the XA transaction, so its sends and acknowledgements are not part of it")
		return c.Session.FailTransaction(name, &xaException{xaRolledBack, c.withBeginError(err)})
	}

	// Remove the ended transactions from the list if it is full or memory is short.
	if len(branches.done) >= c.branchesMax() || !c.Session.Memory.MayPrefetch() {
		branches.done = slices.DeleteFunc(branches.done, func(n string) bool { return !c.Session.JMS.IsOpen(n) })
	}
	if c.client.FailoverReconnect && len(branches.done) < c.branchesMax() {
		branches.done = append(branches.done, name)
		if err := c.chargeBranches(); err != nil {
			return err
		}
	}
	if c.client.FailoverReconnect && time.Since(c.connected) < replayWindow {
		c.Session.XA.LimitReplayedBranch(name, replayTimeout)
	}
	return c.sendResponse(&info.BaseCommand)
}
