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
	detectionMax   = 3 * time.Second // Advice warns about detection times above this limit
	timingTimeout  = 500 * time.Millisecond
)

// QueryTiming returns the timing of an ensemble. It returns false for a standalone server, or if no
// server answers. If the "conf" command is disabled, it derives the tick from the minimum session
// timeout, which is two ticks by default.
func QueryTiming(ctx context.Context, servers []string) (Timing, bool) {
	for _, address := range servers {
		mode := QueryMode(ctx, address)
		if mode != ModeLeader && mode != ModeFollower {
			continue
		}

		// The first member of the ensemble that answers determines the result.
		conf, err := Send(ctx, address, "conf", timingTimeout)
		if err != nil {
			return probeMinSessionTimeout(ctx, address)
		}
		timing := parseConf(conf)
		if timing.Tick <= 0 {
			return probeMinSessionTimeout(ctx, address)
		}
		return timing, true
	}
	return Timing{}, false
}

// parseConf extracts tickTime and syncLimit from the reply to "conf". Missing or invalid values stay
// zero.
func parseConf(conf string) (timing Timing) {
	for line := range strings.Lines(conf) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		n, err := strconv.Atoi(value)
		if err != nil || n <= 0 {
			continue
		}
		switch key {
		case "tickTime":
			timing.Tick = time.Duration(n) * time.Millisecond
		case "syncLimit":
			timing.SyncLimit = n
		}
	}
	return timing
}

// probeMinSessionTimeout derives the tick from the shortest session timeout that the server grants,
// which is two ticks by default.
func probeMinSessionTimeout(ctx context.Context, address string) (Timing, bool) {
	ctx, cancel := context.WithTimeout(ctx, timingTimeout)
	defer cancel()
	const shortestRequest = 100 * time.Millisecond // the server raises it to its own minimum
	c, err := zkclient.Connect(zkclient.Config{Servers: []string{address}, SessionTimeout: shortestRequest})
	if err != nil {
		return Timing{}, false
	}
	defer c.Close()
	if _, err := c.Session(ctx); err != nil {
		return Timing{}, false
	}
	granted := c.State().SessionTimeout
	return Timing{Tick: granted / 2}, granted > 0
}

// RecommendedConfig returns zoo.cfg lines with which ZooKeeper detects a partitioned server within
// 3 s.
func RecommendedConfig() []string {
	return []string{"tickTime=200", "syncLimit=10", "initLimit=100", "connectToLearnerMasterLimit=5", "maxSessionTimeout=40000"}
}

// Advice returns a sentence that explains why this timing delays failover and which settings to
// change. It returns "" if the timing is fast enough.
func (t Timing) Advice() string {
	syncLimit := cmp.Or(t.SyncLimit, syncLimitUsual)
	detectionTime := time.Duration(syncLimit) * t.Tick
	if detectionTime <= detectionMax {
		return ""
	}
	return fmt.Sprintf("ZooKeeper needs at least %s to detect that its own leader is unreachable (tickTime=%d, syncLimit=%d). "+
		"If a host that runs both the Baton leader and the ZooKeeper leader fails, failover takes at least as long. "+
		"Set %s on the ZooKeeper servers",
		detectionTime, t.Tick.Milliseconds(), syncLimit, strings.Join(RecommendedConfig(), ", "))
}
