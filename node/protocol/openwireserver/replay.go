package openwireserver

import (
	"errors"

	"baton/node/protocol/openwire"
)

// replayTracker tracks the transactions that a reconnected client may have begun on an earlier
// socket. The Java client replays their sends, but not their acknowledgements. Committing such a
// transaction would store its results and also redeliver the consumed messages.
//
// Command IDs are consecutive, so a gap may indicate a lost acknowledgement. A transaction is
// rolled back if its command IDs have a gap and a consumer may have taken part in it.
type replayTracker struct {
	remaining int // how many more transactions to track; 0 once the replay has ended
	open      map[openwire.TransactionID]*replayedTx

	// A client can send a command twice, and the duplicate must not hide a missing command.
	commandIDs map[int32]uint64 // set of the first command IDs; each entry has one bit for each of 64 IDs
	highest    int32

	memory int // bytes charged to the session
}

// commandIDsMax is the maximum number of entries in replayTracker.commandIDs, enough for 16,384 consecutive IDs.
const commandIDsMax = 1<<14/64 + 2

// replayedTxBytes is the memory charged for each tracked transaction.
const replayedTxBytes = 192 + idMax

// recordCommandID records a command ID and reports whether this is certainly its first use on this socket.
// Once the set of IDs is full, only an ID above all earlier ones counts as new.
func (r *replayTracker) recordCommandID(id int32) bool {
	aboveAll := id > r.highest
	r.highest = max(r.highest, id)
	if len(r.commandIDs) >= commandIDsMax {
		return aboveAll
	}
	// Each entry is a bit set for 64 consecutive IDs.
	entry := id >> 6
	bit := uint64(1) << (id & 63)
	isNew := r.commandIDs[entry]&bit == 0
	r.commandIDs[entry] |= bit
	return isNew
}

type replayedTx struct {
	begin    int32 // command ID of the transaction's begin
	received int32 // number of distinct commands received since the transaction began
	consumes bool  // a consumer may have taken part in the transaction
	sends    bool  // the transaction contains a send
	prepared bool  // the client has replayed the XA prepare
}

var errAckLost = errors.New("the transaction's acknowledgements may have been lost in a failover")

// trackReplay records a command of a reconnected client. Call it before handling the command. An
// error ends the connection.
func (c *conn) trackReplay(cmd openwire.Command) error {
	r := &c.replay
	commandID := cmd.Base().CommandID
	replayEnded := r.remaining == 0 && len(r.open) == 0
	if replayEnded {
		r.commandIDs = nil
		return c.reserveOrDisconnect(&r.memory, 0) // releases the reservation
	}

	// Count the command for each open transaction that began before it, to detect missing commands.
	isNew := r.recordCommandID(commandID)
	for _, tx := range r.open {
		if isNew && commandID > tx.begin {
			tx.received++
		}
	}

	switch x := cmd.(type) {
	case *openwire.Message:
		if tx := r.open[x.TransactionID]; tx != nil {
			tx.sends = true
			tx.consumes = tx.consumes || c.sessionHasConsumer(x.ProducerID.SessionID)
		}
	case *openwire.MessageAck:
		r.remaining = 0 // a replay contains no acknowledgements, so it has ended
	case *openwire.TransactionInfo:
		c.trackReplayedTransaction(x)
	}
	return c.reserveOrDisconnect(&r.memory, len(r.open)*replayedTxBytes)
}

// trackReplayedTransaction follows a transaction that a reconnected client replays. It marks the
// transaction as failed if the replay may lack an acknowledgement.
func (c *conn) trackReplayedTransaction(info *openwire.TransactionInfo) {
	replay := &c.replay
	id := info.TransactionID
	name := transactionName(id)
	xa := id.Kind == openwire.XATransactionID
	ends := info.Operation == txEnd || (info.Operation == txCommitOnePhase && !xa)

	tx := replay.open[id]
	switch {
	case tx == nil:
		mayTrack := replay.remaining > 0 && len(name) <= idMax
		if info.Operation == txBegin && mayTrack {
			// Any session can take part in an XA transaction.
			replay.open[id] = &replayedTx{begin: info.CommandID, consumes: xa && len(c.consumers) > 0}
			replay.remaining--
		}
	case info.Operation == txPrepare:
		tx.prepared = true
	case ends:
		// A client begins a local transaction with its first send or receive.
		beganWithReceive := !xa && !tx.sends
		mayHaveAcks := tx.consumes || beganWithReceive
		sentSinceBegin := info.CommandID - tx.begin // command IDs are consecutive
		commandsMissing := tx.received < sentSinceBegin
		if mayHaveAcks && commandsMissing {
			_ = c.Session.FailTransaction(name, errAckLost)
		}
	}

	if info.Operation == txCommitOnePhase {
		replay.remaining = 0 // later transactions are not tracked
	}
}

// sessionHasConsumer reports whether a session has a consumer other than a queue browser.
func (c *conn) sessionHasConsumer(session int64) bool {
	for id, co := range c.consumers {
		if id.SessionID == session && !co.browser {
			return true
		}
	}
	return false
}

// endTransaction stops tracking a completed transaction, and reports whether the client replayed
// its XA prepare command.
func (r *replayTracker) endTransaction(id openwire.TransactionID) (prepared bool) {
	t := r.open[id]
	delete(r.open, id)
	return t != nil && t.prepared
}
