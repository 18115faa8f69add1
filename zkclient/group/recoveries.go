package group

import "context"

const recoveriesName = "recoveries"

// ReadRecoveries returns the content and version of the znode that holds the history of forced recoveries.
// Both are zero if the znode does not exist.
func (g *Group) ReadRecoveries(ctx context.Context) ([]byte, ZnodeVersion, error) {
	return g.readChild(ctx, recoveriesName)
}

// WriteRecoveries replaces the history of forced recoveries. The version and the errors are as for
// [Group.WriteProgress].
func (g *Group) WriteRecoveries(ctx context.Context, data []byte, version ZnodeVersion) error {
	return g.writeChild(ctx, recoveriesName, data, version)
}
