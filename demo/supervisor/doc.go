// Package supervisor runs child processes and injects process faults. A [Process] can be killed,
// paused, stopped and restarted.
//
// A child never outlives its parent. On Linux, the kernel kills the child when the thread that
// started it exits, so that thread stays locked while the child runs. On all systems, the child
// inherits a pipe as descriptor [ParentFD] and can detect the exit of its parent with
// [WatchParent]. Each child has its own process group, so Ctrl-C reaches only the parent, which
// then stops the children in order.
//
// Each running child has one runChild goroutine and the two output copiers of os/exec. Close stops
// all of them.
//
// On Windows, the pipe is standard input, signals are emulated, and a job object ends the children
// when the parent exits.
package supervisor
