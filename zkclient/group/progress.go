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

// noZnodeVersion is the version that this package reports for a znode that does not exist.
const noZnodeVersion = -1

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

// ReadProgress returns the content and version of the progress znode. The version is -1 if the
// znode does not exist.
func (g *Group) ReadProgress(ctx context.Context) (ProgressData, int32, error) {
	b, stat, err := g.cfg.Client.Get(ctx, g.cfg.childPath(progressName))
	if errors.Is(err, zkclient.ErrNoNode) {
		return ProgressData{}, noZnodeVersion, nil
	}
	if err != nil {
		return ProgressData{}, 0, err
	}
	return DecodeProgress(b), stat.Version, nil
}

// WriteProgress replaces the progress znode if it has the given version, or creates it if the
// version is -1. It returns zkclient.ErrVersion or zkclient.ErrNodeExists if another member wrote
// first.
func (g *Group) WriteProgress(ctx context.Context, p ProgressData, version int32) error {
	data, err := json.Marshal(p)
	if err != nil {
		return fmt.Errorf("encode progress: %w", err)
	}
	return g.writeChild(ctx, progressName, data, version)
}

// writeChild replaces a persistent znode that has the given version, or creates it if the version
// is -1.
func (g *Group) writeChild(ctx context.Context, name string, data []byte, version int32) error {
	if version >= 0 {
		_, err := g.cfg.Client.Set(ctx, g.cfg.childPath(name), data, version)
		return err
	}
	if err := g.cfg.Client.CreateAll(ctx, g.cfg.Path); err != nil {
		return err
	}
	_, err := g.cfg.Client.Create(ctx, g.cfg.childPath(name), data, zkclient.Persistent)
	return err
}
