package supervisor

import (
	"errors"
	"fmt"
	"syscall"
	"time"
)

var (
	// ErrClosed is returned by an attempt to start a process after Close.
	ErrClosed = errors.New("the process supervisor is closed")
	// ErrRunning is returned if the process is running but the operation requires it to be down.
	ErrRunning = errors.New("process is already running")
	// ErrNotRunning is returned if the process is down but the operation requires it to be running.
	ErrNotRunning = errors.New("process is not running")
	// ErrNotPaused is returned by Resume if the process is not paused.
	ErrNotPaused = errors.New("process is not paused")
)

// State is the lifecycle state of a process.
type State string

const (
	StateIdle     State = "idle"     // the process has never been started
	StateStarting State = "starting" // the process has started, but MarkReady has not been called
	StateRunning  State = "running"
	StatePaused   State = "paused" // the process is frozen by SIGSTOP
	StateExited   State = "exited"
)

// Alive reports whether the process exists in the operating system. A paused process is alive.
func (s State) Alive() bool {
	return s == StateStarting || s == StateRunning || s == StatePaused
}

// Exit describes how a process terminated.
type Exit struct {
	Code      int            // exit code; -1 if killed by a signal or never started
	Signal    syscall.Signal // terminating signal; 0 after a normal exit
	At        time.Time
	Requested bool   // Kill, Stop, Close or ExpectExit caused the exit
	Err       string // error from starting or waiting for the process, if any
	// Message is the error that the process printed before an unrequested exit with a positive code.
	Message string
}

// String returns a description such as "exit 1" or "signal killed".
func (e Exit) String() string {
	switch {
	case e.Err != "":
		return e.Err
	case e.Signal != 0:
		return "signal " + e.Signal.String()
	default:
		return fmt.Sprintf("exit %d", e.Code)
	}
}

// Status is a snapshot of the state of a process.
type Status struct {
	Name       string
	State      State
	PID        int       // process ID; 0 if the process is not alive
	Since      time.Time // time of the last state change
	Generation int       // number of times that the process has been started
	Exit       *Exit     // most recent exit; nil if the process has never exited
}

// Event reports a state change of a process.
type Event struct {
	At time.Time
	Status
}
