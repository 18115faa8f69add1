package recording

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLogLineFormatIsStable(t *testing.T) {
	const stored = `{"t":0,"logs":[{"Seq":7,"At":"2026-05-01T12:00:00Z","Source":"n1","Level":"WARN","Text":"disk is full"}]}`
	var f frameLine
	require.NoError(t, json.Unmarshal([]byte(stored), &f))
	require.Equal(t, logLines{{
		Seq:    7,
		At:     time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC),
		Source: "n1",
		Level:  "WARN",
		Text:   "disk is full",
	}}, f.Logs)
	b, err := json.Marshal(f)
	require.NoError(t, err)
	require.Equal(t, stored, string(b))
}
