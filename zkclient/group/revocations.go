package group

import "context"

const revocationsName = "revocations"

// ReadRevocations returns the content and version of the znode that holds the certificate revocation
// list. Both are zero if the znode does not exist.
func (g *Group) ReadRevocations(ctx context.Context) ([]byte, ZnodeVersion, error) {
	return g.readChild(ctx, revocationsName)
}

// WriteRevocations replaces the revocation list. The version and the errors are as for
// [Group.WriteProgress].
func (g *Group) WriteRevocations(ctx context.Context, data []byte, version ZnodeVersion) error {
	return g.writeChild(ctx, revocationsName, data, version)
}
