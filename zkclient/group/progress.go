package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"

	"baton/zkclient"
)

const progressName = "progress"

// ZnodeVersion identifies the state of a znode for a conditional write. The zero value means that the
// znode does not exist.
type ZnodeVersion struct {
	exists bool
	number int32 // ZooKeeper's counter, which wraps around to negative values
}

// LogEnd is the epoch of a log's last batch and the position after that batch.
type LogEnd struct {
	Epoch    uint64 `json:"epoch"`
	Position uint64 `json:"position"`
}

// Flushed is the durable end of one member's log, with the incarnation of its data directory.
type Flushed struct {
	Incarnation string `json:"incarnation"`
	End         LogEnd `json:"end"`
}

// ProgressData is the content of the persistent znode "progress". It records how far each member
// has flushed its log, so that a rolled-back disk is detected.
type ProgressData struct {
	ClusterID string             `json:"cluster_id"`
	Members   map[string]Flushed `json:"members"` // keyed by node ID
	Checksum  uint32             `json:"crc32"`   // checksum computed by ProgressData.Sum
}

// Sum returns the checksum of the cluster ID and the members. Without a checksum, a corrupt
// position could make an intact disk look rolled back.
func (p ProgressData) Sum() uint32 {
	return crc32.ChecksumIEEE(fmt.Append(nil, p.ClusterID, p.Members)) // fmt sorts map keys
}

// DecodeProgress decodes and verifies the progress znode. It returns the zero value if the data is
// malformed.
func DecodeProgress(b []byte) ProgressData {
	var p ProgressData
	err := decodeObject(b, clusterBytesMax, &p)
	if err != nil || p.Checksum != p.Sum() {
		return ProgressData{}
	}
	return p
}

// ReadProgress returns the content and version of the progress znode. Both are zero if the
// znode does not exist.
func (g *Group) ReadProgress(ctx context.Context) (ProgressData, ZnodeVersion, error) {
	b, version, err := g.readChild(ctx, progressName)
	return DecodeProgress(b), version, err
}

// WriteProgress replaces the progress znode if it has the given version, or creates it if the
// version is zero. It returns zkclient.ErrVersion or zkclient.ErrNodeExists if another member wrote
// first.
func (g *Group) WriteProgress(ctx context.Context, p ProgressData, version ZnodeVersion) error {
	data, err := json.Marshal(p)
	if err != nil {
		return fmt.Errorf("encode progress: %w", err)
	}
	return g.writeChild(ctx, progressName, data, version)
}

// readChild returns the content and version of a persistent znode. Both are zero if the znode does
// not exist.
func (g *Group) readChild(ctx context.Context, name string) ([]byte, ZnodeVersion, error) {
	b, stat, err := g.cfg.Client.Get(ctx, g.cfg.childPath(name))
	if errors.Is(err, zkclient.ErrNoNode) {
		return nil, ZnodeVersion{}, nil
	}
	if err != nil {
		return nil, ZnodeVersion{}, err
	}
	return b, ZnodeVersion{exists: true, number: stat.Version}, nil
}

// writeChild replaces a persistent znode that has the given version, or creates it if the version
// is zero. One write in 2^32 is unconditional, because its number equals [zkclient.AnyVersion]. Each
// member merges its own copy into the znode, so the next synchronization restores an overwritten entry.
func (g *Group) writeChild(ctx context.Context, name string, data []byte, version ZnodeVersion) error {
	if version.exists {
		_, err := g.cfg.Client.Set(ctx, g.cfg.childPath(name), data, version.number)
		return err
	}
	if err := g.cfg.Client.CreateAll(ctx, g.cfg.Path); err != nil {
		return err
	}
	_, err := g.cfg.Client.Create(ctx, g.cfg.childPath(name), data, zkclient.Persistent)
	return err
}
