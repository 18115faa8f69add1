package adminapi

import (
	"context"
	"io"
	"net/http"
)

// Backup asks the leader for everything that is stored, as one file. It is whole only if
// its own checks say so. The caller closes it.
func (c *Client) Backup(ctx context.Context) (io.ReadCloser, error) {
	resp, err := c.do(ctx, http.MethodGet, "/v1/backup", nil, nil)
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}
