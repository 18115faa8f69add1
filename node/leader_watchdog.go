package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"baton/node/internal/watchdog"
)

// watchdogInterval is how often a leader checks whether to start or restart its watchdog. The first
// start waits for one interval, because creating a process would slow down the failover.
const watchdogInterval = 200 * time.Millisecond

// RunWatchdogProcess checks whether this process was started as a watchdog. If so, it runs the
// watchdog and returns the exit code and true. Otherwise it returns false at once.
func RunWatchdogProcess(args []string, stderr io.Writer) (exitCode int, ran bool) {
	if !watchdog.IsWatchdogProcess(args) {
		return 0, false
	}
	if err := watchdog.Main(); err != nil {
		fmt.Fprint(stderr, err)
		return watchdog.ExitUnavailable, true
	}
	return 0, true
}

// runWatchdog keeps a watchdog process running while this node serves clients. It restarts the
// watchdog when a member has a new address.
func (l *leadership) runWatchdog() {
	var cfg watchdog.Config
	var ended chan error // nil while no watchdog runs
	stop := func() {}
	for tick := time.Tick(watchdogInterval); ; {
		select {
		case <-l.ctx.Done():
			return
		case err := <-ended:
			if ended = nil; errors.Is(err, watchdog.ErrUnavailable) {
				l.n.cfg.Logger.Warn("watchdog unavailable; enable client heartbeats, or grant ptrace rights on Linux", "error", err)
				return
			}
			continue
		case <-tick:
		}
		if others := l.withClientAddresses(cfg.Others); len(others) > len(cfg.Others) {
			cfg.Others = others
			stop()
		}
		if _, s := l.currentService(); ended == nil && len(cfg.Others) > 0 && s != nil {
			cfg.Own = s.Addresses()
			ended, stop = l.startWatchdog(cfg)
		}
	}
}

func (l *leadership) startWatchdog(cfg watchdog.Config) (ended chan error, stop func()) {
	ctx, cancel := context.WithCancel(l.ctx)
	ended = make(chan error, 1)
	l.wg.Go(func() {
		defer cancel()
		err := watchdog.Run(ctx, cfg)
		if ctx.Err() == nil && !errors.Is(err, watchdog.ErrUnavailable) && l.n.repeats.allow("watchdog") {
			l.n.cfg.Logger.Warn("watchdog failed; restarting it", "error", err)
		}
		ended <- err
	})
	return ended, cancel
}

// withClientAddresses appends the STOMP addresses of the other members to the list, without
// duplicates. It omits an address that this node also advertises, such as that of a shared load
// balancer. It resolves host names, because the watchdog process does not share the cache.
func (l *leadership) withClientAddresses(list []string) []string {
	n := l.n
	for _, m := range n.group.Snapshot().Members {
		if a := m.Data.Clients; a != "" && a != n.cfg.AdvertiseStomp && m.Data.Node != n.cfg.ID {
			for _, resolved := range resolveCached(a) {
				if !slices.Contains(list, resolved) {
					list = append(list, resolved)
				}
			}
		}
	}
	return list
}
