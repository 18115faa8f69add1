package adminapi

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// Ready returns the result of GET /readyz, and the node's one-line explanation. It returns an error
// if the node gives no such result.
func (c *Client) Ready(ctx context.Context) (ready bool, detail string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.Address+"/readyz", nil)
	if err != nil {
		return false, "", fmt.Errorf("invalid admin address %q: %w", c.Address, err)
	}
	resp, err := cmp.Or(c.HTTP, anonymousClient).Do(req)
	if err != nil {
		return false, "", &UnreachableError{c.Address, err}
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 4<<10)) // a read error only shortens the explanation
	detail = strings.TrimSpace(string(body))
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusServiceUnavailable {
		return false, "", fmt.Errorf("node at %s: %s: %s", c.Address, resp.Status, detail)
	}
	return resp.StatusCode == http.StatusOK, detail, nil
}
