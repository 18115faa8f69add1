package docs_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/client"
)

// A URI on a line of its own is advice for JMS clients. It must equal what "baton cluster init" prints.
func TestManualRecommendsOneJMSURI(t *testing.T) {
	uriLine := regexp.MustCompile(`(?m)^failover:.*$`)
	found := 0
	err := fs.WalkDir(os.DirFS("."), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".md" {
			return err
		}
		page, err := os.ReadFile(name)
		require.NoError(t, err)
		for _, uri := range uriLine.FindAllString(string(page), -1) {
			cfg, err := client.ParseURI(uri)
			require.NoError(t, err, name)
			require.Equal(t, client.JMSURI(cfg.Addresses, cfg.Secure), uri, name)
			found++
		}
		return nil
	})
	require.NoError(t, err)
	require.NotZero(t, found)
}
