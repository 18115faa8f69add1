package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/lesson"
)

// The manual tells a trainer to copy the example, and then to add a pace.
func TestExampleLessonLoads(t *testing.T) {
	page, err := os.ReadFile("teaching.md")
	require.NoError(t, err)
	example := regexp.MustCompile("(?s)```yaml\n(.*?) *```").FindSubmatch(page)
	require.NotNil(t, example)
	for _, addition := range []string{"", "   pace: 6s\n"} {
		path := filepath.Join(t.TempDir(), "racks.yaml")
		require.NoError(t, os.WriteFile(path, []byte(string(example[1])+addition), 0o644))
		l, err := lesson.Load(path)
		require.NoError(t, err)
		require.Len(t, l.Steps(), 6)
		require.Equal(t, addition != "", l.Pace > 0)
	}
}
