package openwireserver

import (
	"errors"
	"fmt"

	"baton/node/broker/limit"
	"baton/node/protocol/openwire"
)

// recordBegin returns the error of a begin command, and stores it if it is a limit error. The client
// does not wait for the response to that command, so the error is repeated when the transaction ends.
func (c *conn) recordBegin(err error) error {
	if exceeded, ok := errors.AsType[*limit.Error](err); ok {
		c.beginError = exceeded
	}
	return err
}

// withBeginError adds the probable cause to the error for a transaction that is not open.
func (c *conn) withBeginError(err error) error {
	if c.beginError == nil {
		return err
	}
	return fmt.Errorf("%w; the latest rejected begin failed with: %w", err, c.beginError)
}

// handleTransaction executes an operation of a local transaction. It passes XA operations to handleXA.
func (c *conn) handleTransaction(info *openwire.TransactionInfo) error {
	id := info.TransactionID
	name := transactionName(info.TransactionID)
	if err := checkID("transaction", name); err != nil {
		return err
	}
	c.transactional.Store(true)
	if info.Operation != txBegin {
		c.closeBatch(name, info.Operation == txRollback)
	}
	if id.Kind == openwire.XATransactionID || info.Operation == txRecover {
		return xaError(c.handleXA(info, name))
	}
	switch info.Operation {
	case txBegin:
		if c.Session.JMS.IsOpen(name) { // a failover client can send the begin twice
			return c.sendResponse(&info.BaseCommand)
		}
		return c.recordBegin(c.Session.Begin(name, responseTo(&info.BaseCommand)))
	case txCommitOnePhase, txCommit, txRollback, txForget:
		return c.completeLocalTransaction(info, name)
	case txEnd:
		return c.sendResponse(&info.BaseCommand)
	}
	return fmt.Errorf("unknown local transaction operation %d", info.Operation)
}

// completeLocalTransaction commits or rolls back a local transaction. It fails unless the transaction is open.
func (c *conn) completeLocalTransaction(info *openwire.TransactionInfo, name string) error {
	c.replay.endTransaction(info.TransactionID)
	if !c.Session.JMS.IsOpen(name) {
		return c.withBeginError(fmt.Errorf("transaction %s has not been started", name))
	}
	if info.Operation == txRollback || info.Operation == txForget {
		return c.Session.Rollback(name, responseTo(&info.BaseCommand))
	}
	return c.Session.Commit(name, responseTo(&info.BaseCommand))
}

// forgetTransactions discards what the connection has recorded about its client's transactions.
func (c *conn) forgetTransactions() {
	c.Session.Memory.Add(-c.replay.memory - c.branches.memory)
	c.replay = replayTracker{}
	c.branches = xaBranches{}
}
