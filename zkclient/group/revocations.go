package group

import (
	"context"
	"errors"

	"baton/zkclient"
)

const revocationsName = "revocations"

// ReadRevocations returns the content and version of the znode that holds the certificate revocation
// list. The version is -1 if the znode does not exist.
func (g *Group) ReadRevocations(ctx context.Context) ([]byte, int32, error) {
	b, stat, err := g.cfg.Client.Get(ctx, g.cfg.childPath(revocationsName))
	if errors.Is(err, zkclient.ErrNoNode) {
		return nil, noZnodeVersion, nil
	}
	if err != nil {
		return nil, 0, err
	}
	return b, stat.Version, nil
}

// WriteRevocations replaces the revocation list. The version and the errors are as for
// [Group.WriteProgress].
func (g *Group) WriteRevocations(ctx context.Context, data []byte, version int32) error {
	return g.writeChild(ctx, revocationsName, data, version)
}
