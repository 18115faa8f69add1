package data

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/zkclient/fourletter"
)

// zkServerInterval is the polling interval for ZooKeeper servers. It is long because each request
// opens a connection.
const zkServerInterval = 2 * time.Second

// runZKServer polls the status of one ZooKeeper server until ctx is done.
func (s *Source) runZKServer(ctx context.Context, address string) {
	runEvery(ctx, zkServerInterval, func() {
		status, err := QueryZKServer(ctx, address, s.cfg.Timeout)
		if ctx.Err() != nil {
			return
		}
		s.mu.Lock()
		servers := slices.Clone(s.mu.servers) // snapshots share the slice
		for i := range servers {
			if servers[i].Address != address {
				continue
			}
			if err != nil {
				servers[i].Error = component.Clean(textfmt.PlainError(err).Error())
			} else {
				status.At = s.cfg.Now()
				servers[i] = status
			}
		}
		s.mu.servers = servers
		s.mu.Unlock()
	})
}

// errSrvrDisabled is returned if a ZooKeeper server's response to srvr contains no status.
var errSrvrDisabled = errors.New("no response to the srvr command; set 4lw.commands.whitelist=srvr in zoo.cfg")

// QueryZKServer returns the status of a ZooKeeper server. It uses the four-letter command srvr,
// which is enabled by default.
func QueryZKServer(ctx context.Context, address string, timeout time.Duration) (ZKServer, error) {
	begun := time.Now()
	answer, err := fourletter.Send(ctx, address, "srvr", timeout)
	if err != nil {
		return ZKServer{}, fmt.Errorf("cannot query ZooKeeper server %s: %w", address, err)
	}
	out, err := parseSrvr(answer)
	if err != nil {
		return ZKServer{}, fmt.Errorf("cannot query ZooKeeper server %s: %w", address, err)
	}
	out.Address = address
	out.Took = time.Since(begun)
	return out, nil
}

// parseSrvr parses the response to ZooKeeper's srvr command. It ignores numbers that it cannot parse.
func parseSrvr(answer string) (out ZKServer, err error) {
	for line := range strings.Lines(answer) {
		key, value, ok := strings.Cut(component.Clean(strings.TrimSpace(line)), ": ")
		if !ok {
			if strings.Contains(line, "not currently serving") {
				return ZKServer{Mode: ZKModeNoQuorum}, nil
			}
			continue
		}
		out.setField(key, value)
	}
	if out.Mode == "" {
		return out, errSrvrDisabled
	}
	return out, nil
}

// setField stores one line of the response to srvr. It ignores unknown keys.
func (z *ZKServer) setField(key, value string) {
	switch key {
	case "Zookeeper version":
		z.Version, _, _ = strings.Cut(value, ",")
	case "Connections":
		z.Connections, _ = strconv.Atoi(value)
	case "Mode":
		z.Mode = value
	case "Node count":
		z.NodeCount, _ = strconv.Atoi(value)
	}
}
