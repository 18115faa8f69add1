package adminapi

import (
	"context"
	"io"
	"net/http"
)

// Backup streams a backup file from the leader. The caller must close the reader, and should verify
// the file's checksums.
func (c *Client) Backup(ctx context.Context) (io.ReadCloser, error) {
	resp, err := c.doRequest(ctx, http.MethodGet, "/v1/backup", nil, nil)
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}
