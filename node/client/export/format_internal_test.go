package export

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLineFormat(t *testing.T) {
	const stored = `{"id":"a","destination":"b","redelivered":true,"headers":{"c":"1"},"property_types":{"c":"int"},` +
		`"body_type":"text","body":"d","body_base64":"ZQ=="}`
	l := &line{
		ID:            "a",
		Destination:   "b",
		Redelivered:   true,
		Headers:       map[string]string{"c": "1"},
		PropertyTypes: map[string]string{"c": "int"},
		BodyType:      bodyText,
		Body:          new("d"),
		BodyBase64:    new("ZQ=="),
	}
	encoded, err := json.Marshal(l)
	require.NoError(t, err)
	require.Equal(t, stored, string(encoded))
	decoded, err := decodeLine([]byte(stored))
	require.NoError(t, err)
	require.Equal(t, l, decoded)
	require.Equal(t, []string{"bytes", "null-text", "none"}, []string{bodyBytes, bodyNullText, bodyNone})
}
