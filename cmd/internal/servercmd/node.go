package servercmd

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/demo/diskfault"
	"baton/node"
	"baton/node/admin/events"
	"baton/node/broker/policy"
	"baton/store/bytesize"
)

const nodeLong = `Runs one node of a cluster. It joins in ZooKeeper, leads or follows, and serves STOMP and OpenWire
while it leads. It stops cleanly on SIGTERM. Every flag is also a key of the --config file and an environment
variable (BATON_ZK_PATH for --zk-path). The file may also have a list "destinations": what holds for queues
and topics, as in

  destinations:
    - match: /queue/orders.>
      redelivery: {max: 6, delay: 1s, multiplier: 2, max-delay: 1m, nack: redeliver}
      dead-letter: {queue: DLQ, expired: true, non-persistent: false, discard: false}
      expiry: {default: 24h, max: 48h}
      limits: {messages: 1000000, bytes: 10GiB, message-size: 1MiB, wait: 30s}
      alarm: {messages: 10000, oldest: 5m, no-consumer: true}
      prefetch: 100
      ignore-priority: false
    - match: /topic/prices.>
      slow-subscriber: {action: block, messages: 10000, timeout: 30s}

The first rule that fits a destination counts; give all nodes the same. An alarm is in baton status, in the console and
in the metrics for as long as a queue has more messages, older ones, or some and no consumer.

slow-subscriber applies when a non-durable subscriber's backlog reaches "messages" (default 10000, 0 = no limit) or its
share of --topic-memory. The action drop-oldest (default) drops and counts messages, disconnect closes the subscriber's
connection, and block makes producers wait. A blocked send fails after "timeout" (default 0 = no limit).

For programs that were written for ActiveMQ one line is enough:

  like: activemq

Then dead letters are in ActiveMQ.DLQ, a NACK sends a message there at once, a message comes again however often
its consumer is lost, queues keep the order of sending whatever the priorities, and a slow topic subscriber blocks
producers when its share of --topic-memory is full, unless a rule says otherwise.

What clients may cost is limited by the --max- and -memory options, whose defaults are smaller where the process
may have less than 2GiB. A size is a number of bytes, or one with a
unit as in 64MiB. Clients are also turned away while less than 256 more files could be opened (ulimit -n):
those are for the log, the followers and ZooKeeper.`

func NodeCommand() *cobra.Command {
	var (
		cfg          = node.Config{Log: &events.Lines{}}
		log          logFlags
		at           cli.Target
		token, admin string
		parentFD     int
		drill        string
		advertise    [3]string
	)
	c := &cobra.Command{
		Use:   "node",
		Short: "Run one broker node",
		Long:  nodeLong,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cli.IgnoreSIGPIPE()
			logger, lines, err := log.logger(cmd.ErrOrStderr(), cfg.Log)
			if err != nil {
				return err
			}
			defer lines.Close()
			cfg.LogDropped = lines.Dropped
			cfg.Logger = logger.With("node", cfg.ID)
			for flag, f := range map[string]struct {
				path string
				into *string
			}{"token-file": {token, &cfg.Token}, "admin-token-file": {admin, &cfg.AdminToken}, "zk-password-file": {at.ZKPasswordFile, &cfg.ZKPassword}} {
				if *f.into, err = cli.ReadSecret(flag, f.path); err != nil {
					return err
				}
			}
			cfg.ZK, cfg.ZKPath, cfg.ZKTLS = at.Servers, at.Path, at.ZKTLSDir
			cfg.AdvertiseStomp, cfg.AdvertiseRepl, cfg.AdvertiseAdmin = advertise[0], advertise[1], advertise[2]
			ctx, err := withParent(cmd.Context(), parentFD)
			if err != nil {
				return err
			}
			if name, offset := time.Now().Zone(); offset != 0 && cfg.CronTimeZone == "" {
				cfg.Logger.Info("cron schedules use UTC, not the local time zone; set --cron-time-zone to change this", "local", name)
			}
			cfg.Version = cli.Version()
			limitHeap(memoryLimit("/"))
			tuneCollector(100)
			if drill != "" {
				cfg.FS = diskfault.Start(ctx, drill, cfg.Logger)
			}
			return runNode(ctx, cfg)
		},
	}
	nodeFlags(c, &cfg, &advertise)
	cli.AddZKFlags(c, &at)
	f := c.Flags()
	f.StringVar(&drill, "disk-drill", "", `for drills: while this file says {"full":true}, {"hangs":true} or {"sync_delay_ms":200}, the node's disk is full, does not answer or is slow; a new text in {"power_loss":"TEXT"} ends the node and takes from its disk what was not synced`)
	f.StringVar(&token, "token-file", "", "file with the cluster's shared secret, proved on every replication link")
	f.StringVar(&admin, "admin-token-file", "", "file with the bearer token of the control verbs")
	addParentFlag(c, &parentFD)
	log.add(c)
	return c
}

// runNode runs a node until ctx ends or it fails.
func runNode(ctx context.Context, cfg node.Config) error {
	var running atomic.Pointer[node.Node]
	cli.OnHangup(ctx, func() {
		if n := running.Load(); n != nil { // else it reads its files anyway
			cfg.Logger.Info("SIGHUP: reads certificates and users again")
			n.Reload()
		}
	})
	n, err := node.Start(cfg)
	if errors.Is(err, node.ErrConfig) {
		return cli.Exit(cli.ExitUsage, err)
	}
	if err != nil {
		return err
	}
	running.Store(n)
	if err := notify("READY=1"); err != nil {
		cfg.Logger.Warn("the service manager cannot be told that the node runs", "err", err)
	}
	context.AfterFunc(ctx, func() { _ = notify("STOPPING=1") }) // for people: systemd has asked for it
	return n.Run(ctx)
}

// nodeFlags adds the flags that stand for fields of the configuration.
func nodeFlags(c *cobra.Command, cfg *node.Config, advertise *[3]string) {
	f := c.Flags()
	f.Var(&cli.ConfigFile{Sections: map[string]func([]byte) error{
		"destinations": func(file []byte) error {
			base, err := policy.Like(cfg.Like)
			if err != nil {
				return fmt.Errorf("like: %w", err)
			}
			cfg.Policies, err = policy.Parse(file, base)
			return err
		},
	}}, "config", "YAML file with any of these options as keys, and with the policies of destinations")
	f.StringVar(&cfg.ID, "id", "", "node id, unique in the cluster, the same at every start (required)")
	f.StringVar(&cfg.Group, "group", "baton", "name of the cluster in its member nodes")
	f.StringVar(&cfg.DataDir, "data-dir", "", "directory of this node's data (required)")
	f.DurationVar(&cfg.SessionTimeout, "zk-session-timeout", node.DefaultSessionTimeout, "ZooKeeper session timeout to ask for; failover does not wait for it")
	f.IntVar(&cfg.Replicas, "replicas", 3, "size of a new cluster; replicas/2+1 make a quorum; use baton member add or remove to resize an existing cluster")
	f.StringVar(&cfg.Sync, "sync", "quorum_disk", "what a producer waits for: local_mem, local_disk, remote_mem, remote_disk, quorum_mem, quorum_disk, or several with commas")
	f.BoolVar(&cfg.Watchdog, "watchdog", false, "start a child process that disconnects clients if the leader process is stopped (Linux, needs ptrace rights); prefer client heartbeats in production")
	f.IntVar(&cfg.Weight, "weight", 1, "breaks ties in an election, the highest wins")
	f.StringVar(&cfg.Like, "like", "", "activemq: where no policy says otherwise, dead letters go to ActiveMQ.DLQ, a NACK sends a message there at once, lost consumers never do, priorities do not change the order, and slow topic subscribers block producers")
	f.StringVar(&cfg.CronTimeZone, "cron-time-zone", "", "time zone of new cron schedules, such as Europe/Berlin; default UTC, whatever the machine's zone; give all nodes the same")
	f.StringVar(&cfg.ListenStomp, "listen-stomp", "127.0.0.1:61613", "address for STOMP clients, open only while this node leads")
	f.StringVar(&cfg.ListenOpenwire, "listen-openwire", "", "address for OpenWire clients, open only while this node leads, or none; default: as --listen-stomp, three ports above, if that is free (61616)")
	f.StringVar(&cfg.ListenRepl, "listen-repl", "127.0.0.1:61619", "address for followers")
	f.StringVar(&cfg.ListenAdmin, "listen-admin", "127.0.0.1:61611", "address for status, metrics and control")
	f.StringVar(&advertise[0], "advertise-stomp", "", "address to tell clients in place of --listen-stomp")
	f.StringVar(&advertise[1], "advertise-repl", "", "address to tell followers in place of --listen-repl")
	f.StringVar(&advertise[2], "advertise-admin", "", "address to tell consoles in place of --listen-admin")
	f.StringVar(&cfg.TLS, "tls", "", "folder with tls.crt, tls.key and ca.crt, as baton init makes it: all ports speak TLS")
	f.StringSliceVar(&cfg.Plain, "plain", nil, "ports that take connections without TLS all the same, of stomp,openwire,repl,admin: where something else encrypts, and while a cluster gets its certificates")
	f.StringVar(&cfg.Users, "users", "", "file of who may connect, send, receive and operate; baton user writes it, and all nodes need the same")
	f.StringToStringVar(&cfg.ReplVia, "repl-via", nil, "node=host:port,...: dial this address when that node leads, in place of what it advertises")
	f.DurationVar(&cfg.ElectionTimeout, "election-timeout", 0, "a leader that is silent for so long is suspected; 0 = 400ms to 1s, by how late it has been in the last minute")
	f.DurationVar(&cfg.QuorumTimeout, "quorum-timeout", node.DefaultQuorumTimeout, "how long a producer waits for a quorum before it gets an ERROR")
	retentionFlags(c, cfg)
	limitFlags(c, &cfg.Limits)
}

// retentionFlags adds how much log a node keeps.
func retentionFlags(c *cobra.Command, cfg *node.Config) {
	f := c.Flags()
	f.Var(bytesize.Flag(&cfg.SegmentSize, node.DefaultSegmentSize), "segment-size", "bytes of one log segment")
	f.Var(bytesize.Flag(&cfg.ScrubRate, node.DefaultScrubRate), "scrub-rate", "bytes per second at which the log is read to find damage")
	f.DurationVar(&cfg.ScrubInterval, "scrub-pause", time.Minute, "minimum time between the starts of two scans of the log for damage")
	f.Var(bytesize.Flag(&cfg.RetainBytes, node.DefaultRetainBytes), "retain-bytes", "bytes of log that no queue needs which a leader keeps for members that lack them")
	f.DurationVar(&cfg.DedupWindow, "dedup-window", node.DefaultDedupWindow, "how long the id that a producer gave to a message suppresses another one of the same id")
	f.Int64Var(&cfg.DedupCount, "dedup-count", node.DefaultDedupCount, "of how many messages at most the id is remembered")
	f.Var(bytesize.Flag(&cfg.DedupBytes, 0), "dedup-bytes", "bytes of log that remembered ids may keep behind them; 0 = as --compact-bytes")
	f.Var(bytesize.Flag(&cfg.StoreLimit, 0), "store-limit", "bytes that all queues may hold before producers wait; 0 = any number")
	f.Var(bytesize.Flag(&cfg.CompactBytes, 0), "compact-bytes", "bytes of log that old messages may keep behind them before they are moved up; 0 = 8 segments")
}
