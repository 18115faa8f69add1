package setupcmd

import (
	"fmt"
	"path/filepath"
	"slices"

	"baton/cmd/internal/cli"
	"baton/node/auth/certs"
)

// RetiredCAWarning returns a warning line if the cluster directory dir appears to precede a CA rotation,
// and "" otherwise. An old copy has no record of the rotation. The evidence is therefore a saved context of
// the same cluster whose certificate is from a CA that the directory has never had.
func RetiredCAWarning(dir string) string {
	r, err := OpenCARotation(dir)
	if err != nil {
		return "" // dir is not a cluster directory
	}
	contextsDir, err := cli.ClustersDir()
	if err != nil {
		return "" // the user has no configuration directory, and therefore no context
	}
	for _, saved := range listCertified(contextsDir) {
		if saved.name.Cluster != r.Cluster || r.Current.With(r.Old).Signed(saved.chain) {
			continue
		}
		trusted, _ := certs.ReadCAs(certs.FilesIn(saved.dir).CA) // an unreadable file has no issuer
		contextIsOlder := slices.ContainsFunc(certs.CASet(trusted).IssuersOf(saved.chain), r.isRetired)
		if contextIsOlder {
			continue
		}
		return fmt.Sprintf("Warning: the CA in %s is retired, or belongs to another cluster named %s. "+
			"The context %s uses another CA, and its cluster rejects the certificates in %[1]s. "+
			"Do not copy them to that cluster. Use the newest copy of the cluster directory.\n",
			dir, r.Cluster, filepath.Base(saved.dir))
	}
	return ""
}
