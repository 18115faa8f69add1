package servercmd

import (
	"fmt"
	"net"
	"os"
	"time"
)

// maxStartTime is how long systemd lets a node open its store. The node may have to rebuild its index from the
// whole log, and a restart would only delay that work.
const maxStartTime = 24 * time.Hour

// extendSystemdTimeout asks systemd to wait at least d from now before the start times out.
func extendSystemdTimeout(d time.Duration) error {
	return notifySystemd(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", d.Microseconds()))
}

// notifySystemd sends a state such as "READY=1" with the sd_notify protocol. It does nothing if
// NOTIFY_SOCKET is not set.
func notifySystemd(state string) error {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return nil
	}
	c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"}) // a leading @ selects an abstract socket
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Write([]byte(state))
	return err
}
