package page

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSaveReportsAnUnusableFileName(t *testing.T) {
	ctx := Context{ExportDir: t.TempDir()}
	tooLong := strings.Repeat("x", 300)
	result := ctx.Save(tooLong, File{Ext: "txt"})().(resultMsg)
	require.ErrorContains(t, result.err, "cannot save")
}
