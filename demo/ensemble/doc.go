// Package ensemble runs real ZooKeeper servers as child processes, using the jars of the Debian
// packages. It is meant for demos, benchmarks and tests. The servers listen only on loopback and
// have no authentication, so it is not suitable for production.
//
// # Servers
//
// Server N uses the directory DIR/zookeeperN, the log file DIR/zookeeperN.log and three ports (see
// [PortsAt]). [Open] rewrites its zoo.cfg. A tick lasts 200 ms, so sessions expire close to their
// timeout and a frozen leader is detected within 2 s. Session timeouts may range from 200 ms to 60
// s. The admin server is disabled and all four-letter commands are enabled.
//
// Each server is a separate [supervisor.Process] that can be killed, paused, stopped and started.
// The JVM does not watch its parent, so only the parent-death signal prevents orphans. The package
// therefore supports only Linux.
//
// # Concurrency
//
// Each server has one runProbe goroutine between Open and Close. It polls the mode of the server
// with the srvr command. Unlike ruok, srvr reports a mode only after the server has loaded its data
// and joined a quorum. A starting server may never respond, so each probe has a short deadline.
//
// Server.mu guards the mode. No other lock is acquired while it is held.
package ensemble
