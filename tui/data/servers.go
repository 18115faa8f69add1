package data

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/tui/component"
	"baton/zkclient/fourletter"
)

// serversEvery is how often the ZooKeeper servers are asked. They are not the
// subject, and each question is a connection.
const serversEvery = 2 * time.Second

// runServers asks every ZooKeeper server about itself until ctx ends.
func (s *Source) runServers(ctx context.Context, address string) {
	every(ctx, serversEvery, func() {
		got, err := AskServer(ctx, address, s.cfg.Timeout)
		if ctx.Err() != nil {
			return
		}
		s.mu.Lock()
		servers := slices.Clone(s.mu.servers)
		for i := range servers {
			if servers[i].Address != address {
				continue
			}
			if err != nil {
				servers[i].Error = component.Clean(err.Error())
			} else {
				got.At = s.cfg.Now()
				servers[i] = got
			}
		}
		s.mu.servers = servers
		s.mu.Unlock()
	})
}

// errSilent says that a server closed the connection without a word.
var errSilent = errors.New("it does not answer srvr: allow it with 4lw.commands.whitelist=srvr")

// AskServer asks one ZooKeeper server for its state with the four-letter word
// srvr, which servers answer by default.
func AskServer(ctx context.Context, address string, timeout time.Duration) (Server, error) {
	begun := time.Now()
	answer, err := fourletter.Send(ctx, address, "srvr", timeout)
	if err != nil {
		return Server{}, fmt.Errorf("ask ZooKeeper server %s: %w", address, err)
	}
	out, err := parseSrvr(answer)
	if err != nil {
		return Server{}, fmt.Errorf("ask ZooKeeper server %s: %w", address, err)
	}
	out.Address, out.Took = address, time.Since(begun)
	return out, nil
}

func parseSrvr(answer string) (out Server, err error) {
	for line := range strings.Lines(answer) {
		key, value, ok := strings.Cut(component.Clean(strings.TrimSpace(line)), ": ")
		if !ok {
			if strings.Contains(line, "not currently serving") {
				return out, errors.New("it runs, but its ensemble has no quorum")
			}
			continue
		}
		switch key { // one line per field
		case "Zookeeper version":
			out.Version, _, _ = strings.Cut(value, ",")
		case "Latency min/avg/max":
			if f := strings.Split(value, "/"); len(f) == 3 {
				out.LatencyMS, _ = strconv.ParseFloat(f[1], 64)
			}
		case "Connections":
			out.Connections, _ = strconv.Atoi(value)
		case "Outstanding":
			out.Outstanding, _ = strconv.Atoi(value)
		case "Zxid":
			out.Zxid = value
		case "Mode":
			out.Mode = value
		case "Node count":
			out.NodeCount, _ = strconv.Atoi(value)
		}
	}
	if out.Mode == "" {
		return out, errSilent
	}
	return out, nil
}
