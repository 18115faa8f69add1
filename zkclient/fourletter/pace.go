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

// Pace is how soon real servers notice that one of them is gone without a word:
// cut off, frozen, or its host dead. Until then one that leads them is still
// asked, and nothing can be decided.
type Pace struct {
	Tick      time.Duration // tickTime
	SyncLimit int           // ticks; 0 = they do not say
}

const (
	syncLimitUsual = 5               // in ZooKeeper's sample configuration, and Debian's
	noticeMax      = 3 * time.Second // beyond that Advice has something to say
	paceTimeout    = 500 * time.Millisecond
)

// PaceOf finds out the pace of an ensemble; false if it is a server alone, or
// none answers. Not every server tells its configuration. Then it is the
// shortest session that tells the tick: two of them, unless somebody chose
// otherwise.
func PaceOf(ctx context.Context, servers []string) (Pace, bool) {
	for _, address := range servers {
		if mode := ModeOf(ctx, address); mode != ModeLeader && mode != ModeFollower {
			continue
		}
		if conf, err := Ask(ctx, address, "conf", paceTimeout); err == nil {
			if p := parseConf(conf); p.Tick > 0 {
				return p, true
			}
		}
		return shortestSession(ctx, address)
	}
	return Pace{}, false
}

func parseConf(conf string) (p Pace) {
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

func shortestSession(ctx context.Context, address string) (Pace, bool) {
	ctx, cancel := context.WithTimeout(ctx, paceTimeout)
	defer cancel()
	c, err := zkclient.Connect(zkclient.Config{Servers: []string{address}, SessionTimeout: 100 * time.Millisecond})
	if err != nil {
		return Pace{}, false
	}
	defer c.Close()
	if _, err := c.Session(ctx); err != nil {
		return Pace{}, false
	}
	t := c.State().SessionTimeout
	return Pace{Tick: t / 2}, t > 0
}

// Advised are lines for zoo.cfg with which servers notice within 3 s that one is cut off.
func Advised() []string {
	return []string{"tickTime=200", "syncLimit=10", "initLimit=100", "connectToLearnerMasterLimit=5", "maxSessionTimeout=40000"}
}

// Advice says in a sentence why a pace is too slow for failovers, and what to
// set; "" if it is not.
func (p Pace) Advice() string {
	limit := cmp.Or(p.SyncLimit, syncLimitUsual)
	notices := time.Duration(limit) * p.Tick
	if notices <= noticeMax {
		return ""
	}
	return fmt.Sprintf("ZooKeeper takes %s and more to notice that its leader is cut off (tickTime=%d, syncLimit=%d), and nobody takes over "+
		"from a node that is cut off with it until then: set %s on its servers",
		notices, p.Tick.Milliseconds(), limit, strings.Join(Advised(), ", "))
}
