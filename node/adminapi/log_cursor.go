package adminapi

import "context"

// LogCursor is a position in the log of a node. The zero value is the start of the log.
type LogCursor struct{ Last LogLine }

// Next returns the lines after the cursor and advances it. A restarted node numbers its lines from
// 1 again. Next detects this by reading the last line again, and then returns the whole new log.
func (p *LogCursor) Next(ctx context.Context, c *Client) ([]LogLine, error) {
	beforeLast := max(p.Last.Seq, 1) - 1
	lines, err := c.Log(ctx, beforeLast)
	switch {
	case err != nil || p.Last.Seq == 0: // there is no last line to compare
	case len(lines) > 0 && lines[0] == p.Last:
		lines = lines[1:]
	default: // the node has restarted, or no longer has the last line
		lines, err = c.Log(ctx, 0)
	}
	if err != nil {
		return nil, err
	}
	if len(lines) > 0 {
		p.Last = lines[len(lines)-1]
	}
	return lines, nil
}
