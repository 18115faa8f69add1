package stomp

// Headers of Baton's shovel extension, which package shovel documents.
const (
	// HeaderShovel with the value "true" requests the extension in CONNECT and confirms it in CONNECTED.
	HeaderShovel = "baton-shovel"
	// HeaderBrokerID in CONNECTED identifies the cluster. It equals the broker ID of OpenWire.
	HeaderBrokerID = "baton-broker-id"
	// HeaderRestore with the value "true" in CONNECTED announces restores. In SEND, its value is the [HeaderBrokerID] of
	// the cluster, and the message returns to a queue of that cluster without passing the queue's routes.
	HeaderRestore = "baton-restore"
	// HeaderCheckQueue in CONNECT names a queue, as in /queue/orders. CONNECTED then has HeaderSendDenial if the client may
	// not send to that queue, or else HeaderRestoreDenial if it may not restore messages there. Both hold the reason.
	HeaderCheckQueue    = "baton-check-queue"
	HeaderSendDenial    = "baton-send-denial"
	HeaderRestoreDenial = "baton-restore-denial"
	// HeaderRelay with the value "true" in SUBSCRIBE declares that the consumer passes messages
	// to another broker and not to an application.
	HeaderRelay = "baton-relay"
	// HeaderUnseen with the value "true" in UNSUBSCRIBE declares that no application has received the
	// unacknowledged messages. They are then not marked as redelivered.
	HeaderUnseen = "baton-unseen"
	// HeaderExport with the value "true" in SUBSCRIBE requests messages in a form that a SEND can restore.
	// JMS properties keep their types; see package jms.
	HeaderExport = "baton-export"
	// HeaderCopyID in MESSAGE identifies the stored copy. It is empty if the message is not stored.
	HeaderCopyID = "baton-copy-id"
	// HeaderInherited in MESSAGE and SEND is "true" if the message is marked as redelivered only
	// because an earlier leader may have delivered it.
	HeaderInherited = "baton-inherited"
	// HeaderOpaque in MESSAGE is "true" if STOMP cannot represent the body. For a relay or an export, that
	// includes a JMS map or stream message, which would become text. For an export, it also includes a
	// message with a header that a MESSAGE frame would change or omit.
	HeaderOpaque = "baton-opaque"
)
