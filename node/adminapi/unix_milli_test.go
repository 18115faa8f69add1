package adminapi

import (
	"encoding/json"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnixMilliJSON(t *testing.T) {
	for _, c := range []struct {
		value, decoded UnixMilli
		text           string
	}{
		{1500, 1500, `"1970-01-01T00:00:01.500Z"`},
		{math.MaxInt64, maxRFC3339, `"9999-12-31T23:59:59.999Z"`},
		{math.MinInt64, minRFC3339, `"0000-01-01T00:00:00.000Z"`},
	} {
		text, err := json.Marshal(c.value)
		require.NoError(t, err)
		require.Equal(t, c.text, string(text))
		var decoded UnixMilli
		require.NoError(t, json.Unmarshal(text, &decoded))
		require.Equal(t, c.decoded, decoded)
	}
	require.Error(t, json.Unmarshal([]byte("1500"), new(UnixMilli)))
}
