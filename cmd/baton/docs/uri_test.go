package docs_test

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/baton/docs"
	"baton/node/client"
)

// A URI on a line of its own is advice for JMS clients. It must equal what "baton cluster init" prints.
func TestManualRecommendsOneJMSURI(t *testing.T) {
	uriLine := regexp.MustCompile(`(?m)^failover:.*$`)
	found := 0
	for _, page := range docs.Pages() {
		for _, uri := range uriLine.FindAllString(page.Text, -1) {
			cfg, err := client.ParseURI(uri)
			require.NoError(t, err, page.Path)
			require.Equal(t, client.JMSURI(cfg.Addresses, cfg.Secure), uri, page.Path)
			found++
		}
	}
	require.NotZero(t, found)
}
