package xmlimport

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestImportWritesAndReportsTheTimeZone(t *testing.T) {
	for attribute, isReported := range map[string]bool{`schedulerSupport="true"`: true, `schedulerSupport="no"`: false, "": false} {
		o := testOptions("<broker " + attribute + ">" + transportConnectors("tcp://h:1") + "</broker>")
		o.TimeZone = "Asia/Shanghai"
		result, _ := mustImport(t, o)
		require.Contains(t, string(result.Files[0].Content), "\ncron-time-zone: Asia/Shanghai\n")
		report := result.Report.String()
		require.Equal(t, isReported, strings.Contains(report, "cron-time-zone: Asia/Shanghai, the time zone of this machine"), report)
		require.Equal(t, !isReported, strings.Contains(report, "scheduler is always on"), report)
	}
}
