package jms_test

import (
	"maps"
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

func TestEnvelopeKindAndFlagFormat(t *testing.T) {
	for prefix, e := range map[string]jms.Envelope{
		"\x17\x00": {Kind: jms.Message},
		"\x18\x00": {Kind: jms.BytesMessage},
		"\x19\x00": {Kind: jms.MapMessage},
		"\x1a\x00": {Kind: jms.ObjectMessage},
		"\x1b\x00": {Kind: jms.StreamMessage},
		"\x1c\x01": {Kind: jms.TextMessage, Compressed: true},
		"\x1d\x00": {Kind: jms.BlobMessage},
	} {
		e.Properties = []byte("p")
		stored := []record.HeaderField{{Name: "baton-openwire", Value: prefix + "p"}}
		require.Equal(t, stored, e.AppendHeaders(nil))
		require.Equal(t, e, jms.EnvelopeOf(stored))
	}
}

func TestPortableFormat(t *testing.T) {
	portable := jms.Portable{Kind: jms.TextMessage, NullText: true, Properties: []byte("p")}
	headers := map[string]string{"baton-jms-0": "HAFw"} // 1c 01 70 in base64
	require.Equal(t, headers, maps.Collect(portable.Headers()))
	decoded, err := jms.ParsePortable(func(name string) string { return headers[name] })
	require.NoError(t, err)
	require.Equal(t, portable, decoded)
}

func TestLongEnvelopeSpansHeaders(t *testing.T) {
	for size, headers := range map[int]int{record.MaxStringSize - 2: 1, record.MaxStringSize - 1: 2} {
		e := jms.Envelope{Kind: jms.Message, Properties: make([]byte, size)}
		require.Len(t, e.AppendHeaders(nil), headers)
		require.Equal(t, e, jms.EnvelopeOf(e.AppendHeaders(nil)))
	}
}
