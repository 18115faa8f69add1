package convert_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/jms"
	"baton/node/broker/jms/primitive"
	"baton/node/protocol/openwire"
	"baton/node/protocol/openwireserver/convert"
)

func TestStoredFieldFormat(t *testing.T) {
	producer := openwire.ProducerID{ConnectionID: "b", SessionID: 1, Value: 2}
	message := &openwire.Message{
		Kind:            openwire.ActiveMQBlobMessage,
		MessageID:       openwire.MessageID{TextView: "ID:a", ProducerID: producer, ProducerSequenceID: 3},
		ProducerID:      producer,
		RemoteBlobURL:   "c",
		MimeType:        "d",
		DeletedByBroker: true,
	}
	stored, err := convert.Store(message, nil)
	require.NoError(t, err)
	require.Equal(t, primitive.Map{
		{Name: "connection", Value: "b"},
		{Name: "session", Value: int64(1)},
		{Name: "producer", Value: int64(2)},
		{Name: "sequence", Value: int64(3)},
		{Name: "url", Value: "c"},
		{Name: "mime", Value: "d"},
		{Name: "deleted", Value: true},
	}, jms.EnvelopeOf(stored.Headers).Extra)
	require.Equal(t, message, convert.OpenWire(&stored, true))
}
