package xmlimport

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestImportWritesAndReportsTheTimeZone(t *testing.T) {
	o := testOptions("<broker>" + transportConnectors("tcp://h:1") + "</broker>")
	o.TimeZone = "Asia/Shanghai"
	result, _ := mustImport(t, o)
	require.Contains(t, string(result.Files[0].Content), "\ncron-time-zone: Asia/Shanghai\n")
	require.Contains(t, result.Report.String(), "cron-time-zone: Asia/Shanghai, the time zone of this machine")
}
