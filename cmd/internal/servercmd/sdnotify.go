package servercmd

import (
	"net"
	"os"
)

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
