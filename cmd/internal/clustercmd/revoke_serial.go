package clustercmd

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/auth/certs"
	"baton/node/auth/revocation"
)

// A revocation by name compares the issuer's clock with the clocks of the operator and the node.
// The certificates that the command can find are therefore also revoked by their serial numbers.

// certificateFile is a certificate in a cluster directory.
type certificateFile struct {
	path    string
	request adminapi.Revoke // revokes only this certificate
	revocation.Certificate
}

// clusterDirs returns the directories that may be the cluster directory of the named cluster.
func clusterDirs(target *cli.Target, cluster string) []string {
	dirs := []string{cluster, "."}
	if target.CA != "" { // DIR/ca.crt or DIR/NAME/ca.crt
		dirs = append(dirs, filepath.Dir(target.CA), filepath.Join(filepath.Dir(target.CA), ".."))
	}
	if dir := cli.ClusterDirOf(target.ContextName()); dir != "" {
		dirs = slices.Insert(dirs, 0, dir)
	}
	return dirs
}

// clusterName returns the name of the cluster in the nodes' certificates, or "" if no node reports one.
func clusterName(cluster cli.Cluster) string {
	for _, n := range cluster.Nodes {
		if name := n.Status.Security.Cluster; name != "" {
			return name
		}
	}
	return ""
}

// findCertificates returns the distinct certificates of a holder of the named cluster in the subdirectories of dirs.
// It skips unreadable files.
func findCertificates(dirs []string, cluster string, holder revocation.Entry) (found []certificateFile) {
	for _, dir := range dirs {
		for _, path := range cli.MatchFiles(dir, filepath.ToSlash(certs.FilesIn("*").Cert)) {
			req, cert, err := readRevocation(path)
			isHolder := err == nil && req.Cluster == cluster && cert.Kind == holder.Kind && cert.Name == holder.Name
			if isHolder && !slices.ContainsFunc(found, func(f certificateFile) bool { return f.Serial == cert.Serial }) {
				found = append(found, certificateFile{path, req, cert})
			}
		}
	}
	return found
}

// revokeFunc sends a revocation to the nodes.
type revokeFunc func(context.Context, adminapi.Revoke) (adminapi.Revoked, error)

// revokeSerials revokes each file by its serial number, after byName has revoked their holder.
// It returns lines for the command's output, each with a leading line break.
func revokeSerials(ctx context.Context, send revokeFunc, byName revocation.Entry, files []certificateFile) (note string, err error) {
	for _, f := range files {
		_, err := send(ctx, f.request)
		switch {
		case err == nil:
			note += fmt.Sprintf("\nAlso revoked %s by its serial number %s.", f.path, f.Serial)
		case !byName.Covers(f.Certificate): // operators who have just revoked their own name cannot send another request
			return "", fmt.Errorf("%s may still be valid, because the clock of its issuer was ahead; "+
				"revoke it with baton cert revoke --file: %w", f.path, err)
		}
	}
	return note, nil
}
