package data

import (
	"fmt"
	"time"

	"baton/demo/lesson"
	"baton/node/adminapi"
)

// Log levels.
const (
	LevelDebug = "DEBUG"
	LevelInfo  = "INFO"
	LevelWarn  = "WARN"
	LevelError = "ERROR"
)

// LogLine is one line of process output. In a Snapshot, Seq numbers the lines of all processes
// together.
type LogLine = adminapi.LogLine

// Link kinds.
const (
	LinkReplication = "replication"
	LinkZooKeeper   = "zookeeper"
	LinkClient      = "client"
)

// Link is a proxied network path between two processes of a demo cluster. Injected faults can
// block, delay or throttle it.
type Link struct {
	Kind     string
	From, To string // process names; "clients" is the load generator
	Cut      bool
	Delay    time.Duration
	Rate     float64 // limit in bytes per second; 0 means unlimited
	// CatchUp means that Rate is not a fault, but the limit under which the node From catches up with
	// the leader To. CatchUpEnd is the planned end of that limit, or zero until the catch-up begins.
	CatchUp    bool      `json:",omitempty"`
	CatchUpEnd time.Time `json:",omitzero"`
	// LongCatchUp means that the demo extends this catch-up, so that the user can kill the leader during it.
	LongCatchUp bool `json:",omitempty"`
}

// Faulty reports whether the link is blocked, delayed or throttled.
func (l Link) Faulty() bool {
	throttled := l.Rate > 0 && !l.CatchUp
	return l.Cut || l.Delay > 0 || throttled
}

// Fault is a fault that was injected into a demo cluster and is not repaired yet.
type Fault struct {
	Action string // name of the action, such as "delay"
	Target string // process name; empty if the action has no single target
}

// ZKModeNoQuorum is the mode of a ZooKeeper server that runs but is not part of a quorum. It reports no figures.
const ZKModeNoQuorum = "no quorum"

// ZKServer is the status that a ZooKeeper server reports for the srvr command.
type ZKServer struct {
	Address     string
	At          time.Time // time of the last response; zero if none
	Error       string    // error of the last request; "" on success
	Mode        string    // server role: "leader", "follower", "standalone", "observer" or ZKModeNoQuorum
	Version     string
	Connections int
	NodeCount   int
	Took        time.Duration // round-trip time of the srvr request
}

// PlaybackStatus is the position and speed of a recording that is being played.
type PlaybackStatus struct {
	File     string
	At       time.Duration // offset from the first frame
	Length   time.Duration
	Frame    int // zero-based frame index
	Playing  bool
	Speed    float64
	Failover bool // the position is within the slow replay of a failover
	PerPhase bool // each phase of the failover has its own speed, because the user has not chosen one
}

// Aliases for the state of a running lesson, its steps and their checks.
type (
	Lesson      = lesson.View
	LessonStep  = lesson.StepView
	LessonCheck = lesson.CheckView
)

// FaultText describes the fault that is applied to the link. It returns "" if there is none.
func (l Link) FaultText() string {
	switch {
	case l.Cut:
		return "cut"
	case l.Delay > 0 && l.Rate > 0:
		return fmt.Sprintf("%v delay, %.0f KiB/s", l.Delay, l.Rate/1024)
	case l.Delay > 0:
		return fmt.Sprintf("%v delay", l.Delay)
	case l.Rate > 0 && !l.CatchUp:
		return fmt.Sprintf("%.0f KiB/s", l.Rate/1024)
	}
	return ""
}
