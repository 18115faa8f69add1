package jms_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/jms"
	"baton/node/broker/jms/primitive"
	"baton/store/record"
)

func TestEnvelopeStoredFormat(t *testing.T) {
	e := jms.Envelope{
		Kind:       jms.TextMessage,
		Compressed: true,
		Extra:      primitive.Map{{Name: "url", Value: "u"}},
		Properties: []byte{0, 0, 0, 0},
	}
	stored := []record.HeaderField{{
		Name:  "baton-openwire",
		Value: "\x1c\x03\x00\x00\x00\x01\x00\x03url\x09\x00\x01u\x00\x00\x00\x00",
	}}
	require.Equal(t, stored, e.AppendHeaders(nil))
	require.Equal(t, e, jms.EnvelopeOf(stored))
}

func TestLongEnvelopeSpansHeaders(t *testing.T) {
	for size, headers := range map[int]int{record.MaxStringSize - 2: 1, record.MaxStringSize - 1: 2} {
		e := jms.Envelope{Kind: jms.Message, Properties: make([]byte, size)}
		require.Len(t, e.AppendHeaders(nil), headers)
		require.Equal(t, e, jms.EnvelopeOf(e.AppendHeaders(nil)))
	}
}
