package fourletter

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"baton/zkclient"
)

// Timing holds the ensemble settings that determine how quickly ZooKeeper detects a partitioned or
// frozen server. If that server is ZooKeeper's leader, no write succeeds until the others detect
// the failure.
type Timing struct {
	Tick      time.Duration // tickTime in zoo.cfg
	SyncLimit int           // syncLimit in ticks; 0 if unknown
}

const (
	syncLimitUsual = 5               // syncLimit in ZooKeeper's and Debian's sample configurations
	noticeMax      = 3 * time.Second // Advice warns about detection times above this limit
	timingTimeout  = 500 * time.Millisecond
)

// QueryTiming returns the timing of an ensemble. It returns false for a standalone server, or if no
// server answers. If the "conf" command is disabled, it derives the tick from the minimum session
// timeout, which is two ticks by default.
func QueryTiming(ctx context.Context, servers []string) (Timing, bool) {
	for _, address := range servers {
		if mode := QueryMode(ctx, address); mode != ModeLeader && mode != ModeFollower {
			continue
		}
		if conf, err := Send(ctx, address, "conf", timingTimeout); err == nil {
			if p := parseConf(conf); p.Tick > 0 {
				return p, true
			}
		}
		return probeMinSessionTimeout(ctx, address)
	}
	return Timing{}, false
}

func parseConf(conf string) (p Timing) {
	for line := range strings.Lines(conf) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		n, err := strconv.Atoi(value)
		switch {
		case err != nil || n <= 0:
		case key == "tickTime":
			p.Tick = time.Duration(n) * time.Millisecond
		case key == "syncLimit":
			p.SyncLimit = n
		}
	}
	return p
}

func probeMinSessionTimeout(ctx context.Context, address string) (Timing, bool) {
	ctx, cancel := context.WithTimeout(ctx, timingTimeout)
	defer cancel()
	c, err := zkclient.Connect(zkclient.Config{Servers: []string{address}, SessionTimeout: 100 * time.Millisecond})
	if err != nil {
		return Timing{}, false
	}
	defer c.Close()
	if _, err := c.Session(ctx); err != nil {
		return Timing{}, false
	}
	t := c.State().SessionTimeout
	return Timing{Tick: t / 2}, t > 0
}

// RecommendedConfig returns zoo.cfg lines with which ZooKeeper detects a partitioned server within
// 3 s.
func RecommendedConfig() []string {
	return []string{"tickTime=200", "syncLimit=10", "initLimit=100", "connectToLearnerMasterLimit=5", "maxSessionTimeout=40000"}
}

// Advice returns a sentence that explains why this timing delays failover and which settings to
// change. It returns "" if the timing is fast enough.
func (p Timing) Advice() string {
	limit := cmp.Or(p.SyncLimit, syncLimitUsual)
	notices := time.Duration(limit) * p.Tick
	if notices <= noticeMax {
		return ""
	}
	return fmt.Sprintf("ZooKeeper needs at least %s to detect that its own leader is unreachable (tickTime=%d, syncLimit=%d). "+
		"This delays failover if the Baton leader and the ZooKeeper leader fail together. "+
		"Set %s on the ZooKeeper servers",
		notices, p.Tick.Milliseconds(), limit, strings.Join(RecommendedConfig(), ", "))
}
