package broker

import (
	"baton/node/adminapi"
	"baton/node/broker/budget"
	"baton/node/broker/destination"
	"baton/node/broker/failure"
	"baton/node/broker/internal/access"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/dispatch"
	"baton/node/broker/internal/durable"
	"baton/node/broker/internal/fanout"
	"baton/node/broker/internal/management"
	"baton/node/broker/internal/message"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/sendwait"
	"baton/node/broker/internal/session"
	"baton/node/broker/internal/settings"
	"baton/node/broker/internal/storage"
	"baton/node/broker/internal/transaction"
	"baton/node/broker/jms"
	"baton/store/index"
	"baton/store/record"
)

// This file re-exports the names that the broker's callers need from its internal packages.

// Errors of the broker; see package brokererr.
var (
	ErrNoQuorum       = brokererr.ErrNoQuorum
	ErrDiskFull       = brokererr.ErrDiskFull
	ErrBusy           = brokererr.ErrBusy
	ErrFull           = brokererr.ErrFull
	ErrClosed         = brokererr.ErrClosed
	ErrDestination    = brokererr.ErrDestination
	ErrMessageSize    = brokererr.ErrMessageSize
	ErrTransaction    = brokererr.ErrTransaction
	ErrNoQueue        = brokererr.ErrNoQueue
	ErrNoSubscription = brokererr.ErrNoSubscription
	ErrInUse          = brokererr.ErrInUse
	ErrNoTemporary    = brokererr.ErrNoTemporary
	ErrRef            = adminapi.ErrRef
	ErrPage           = management.ErrPage
	ErrNoPlace        = session.ErrNoPlace
	// ErrUnknownMessage means that an ack or nack does not refer to an unacknowledged message of
	// the subscription.
	ErrUnknownMessage = queue.ErrUnknown
)

// Types of the log, the store, access control and administration.
type (
	Proposer            = proposal.Proposer
	Outcome             = proposal.Outcome
	Entry               = index.Entry
	Index               = storage.Index
	Messages            = storage.Messages
	Admin               = management.Admin
	ExportedMessage     = management.ExportedMessage
	ExpiredSubscription = durable.Expired
	Permissions         = access.Permissions
)

// MemoryAccount counts the memory that the broker holds for one connection.
type MemoryAccount = budget.Account

// SendWaits describes the sends that wait for the log.
type SendWaits = sendwait.Stats

// QueueRows returns the index's counters for each queue, sorted by name. It needs no running broker.
// See [management.QueueRows].
func QueueRows(ix Index) []adminapi.Queue {
	return management.QueueRows(ix)
}

// ReuseHeaders empties the header buffer of a connection for the next message. It returns nil for a
// large buffer.
func ReuseHeaders(headers []record.HeaderField) []record.HeaderField {
	return message.ReuseHeaders(headers)
}

// Size limits of a message and its copies.
const (
	BodyMax      = message.BodyMax
	LargeBody    = dispatch.LargeBody
	HeadersMax   = message.HeadersMax
	CopiesMax    = message.CopiesMax
	CopyBytes    = transaction.CopyBytes
	CopyBytesMax = fanout.CopyBytesMax
)

// Headers that describe the origin of a dead letter.
const (
	HeaderOriginalDestination = failure.HeaderOrigin
	HeaderDeadLetterCause     = failure.HeaderCause
	HeaderUnrouted            = message.HeaderUnrouted
	HeaderOriginalExpiration  = jms.HeaderOriginalExpiration
)

// Final states of a proposal; see [proposal.End].
const (
	Committed = proposal.Committed
	Refused   = proposal.Refused
	InDoubt   = proposal.InDoubt
	Deposed   = proposal.Deposed
)

// Configuration and statistics; see package settings.
type (
	Config = settings.Config
	Limits = settings.Limits
	Stats  = settings.Stats
)

// Special values of the configuration; see package settings.
const (
	TransactionMax = settings.TransactionMax
	NoTimeout      = settings.NoTimeout
	IdleGroupsMax  = settings.IdleGroupsMax
)

// Types of consumers; see package dispatch.
type (
	Subscription     = dispatch.Subscription
	SubscribeOptions = dispatch.SubscribeOptions
	Mode             = dispatch.Mode
	Delivery         = dispatch.Delivery
	Ref              = dispatch.Ref
)

// Acknowledgement modes; see package dispatch.
const (
	Auto       = dispatch.Auto
	Cumulative = dispatch.Cumulative
	Individual = dispatch.Individual
)

// Types of connections; see package session.
type (
	Session   = session.Session
	Client    = session.Client
	Transport = session.Transport
	Op        = session.Op
	Kind      = session.Kind
	History   = session.History
)

// Kinds of client operations; see package session.
const (
	OpSend     = session.OpSend
	OpAck      = session.OpAck
	OpNack     = session.OpNack
	OpBegin    = session.OpBegin
	OpCommit   = session.OpCommit
	OpRollback = session.OpRollback
	OpPrepare  = session.OpPrepare
	OpDecide   = session.OpDecide
)

// Expired is the cause to pass to JMS.Reject for a message whose time to live has elapsed.
const Expired = session.Expired

// CheckInterval is the longest time between two calls of Transport.CheckClient.
const CheckInterval = session.CheckInterval

// Retryable reports whether a client can retry on the same node after err. See [session.Retryable].
func Retryable(err error) bool { return session.Retryable(err) }

// IsLostReply reports whether err is the loss of an unconfirmed reply. See [session.IsLostReply].
func IsLostReply(err error) bool { return session.IsLostReply(err) }

// AlreadyReported reports whether err repeats an earlier error of its transaction. See [transaction.AlreadyReported].
func AlreadyReported(err error) bool { return transaction.AlreadyReported(err) }

// ProducerBytes returns the memory that [Broker.AddProducer] keeps for a producer, without its queues.
func ProducerBytes(to []destination.Destination) int { return dispatch.ProducerBytes(to) }
