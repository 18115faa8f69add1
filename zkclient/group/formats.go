package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"baton/zkclient"
)

const formatsName = "formats"

// Formats is the content of the persistent znode "formats". It holds the record format that each
// member last advertised, by node ID. Unlike a member znode, it outlives the member's process.
type Formats map[string]Advertised

// Advertised is the MemberData.Format of one process.
type Advertised struct {
	Format int `json:"format"`
	// Sequence is the sequence number of the process's member znode. A later process of the same
	// node has a higher number.
	Sequence uint64 `json:"sequence"`
}

// ReadFormats returns the content and version of the formats znode. The version is -1 if the znode
// does not exist. Malformed content is returned as empty.
func (g *Group) ReadFormats(ctx context.Context) (Formats, int32, error) {
	b, stat, err := g.cfg.Client.Get(ctx, g.cfg.childPath(formatsName))
	if errors.Is(err, zkclient.ErrNoNode) {
		return nil, -1, nil
	}
	var f Formats
	if decodeObject(b, clusterBytesMax, &f) != nil {
		f = nil
	}
	return f, stat.Version, err
}

// WriteFormats replaces the formats znode. The version and the errors are as for
// [Group.WriteProgress].
func (g *Group) WriteFormats(ctx context.Context, f Formats, version int32) error {
	data, err := json.Marshal(f)
	if err != nil {
		return fmt.Errorf("encode formats: %w", err)
	}
	return g.writeChild(ctx, formatsName, data, version)
}
