package servercmd

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"baton/cmd/internal/cli"
	"baton/demo/cluster"
	"baton/demo/diskfault"
	"baton/node"
	"baton/node/admin/events"
	"baton/node/pkg/sleep"
	"baton/store/vfs"
)

const nodeLong = `Run one node of a cluster. The node registers in ZooKeeper and becomes the leader
or a follower. Only the leader accepts STOMP and OpenWire clients. SIGTERM stops
the node gracefully.

The node reloads its certificates, users and store and queue limits within 10
seconds, or at once on SIGHUP. These limits are the keys store-limit,
limits.messages, limits.bytes and limits.wait in the --config file. Other
changes to that file need a restart.

Every flag can also be set as a key in the --config file, or as an environment
variable such as BATON_ZK_PATH for --zk-path. A size is a number of bytes, with an optional
unit as in 64MiB. The file can also set policies for queues and topics:

  destinations:
    - match: /queue/orders.>
      redelivery: {max: auto, delay: 1s, multiplier: 2, max-delay: 1m,
        nack: redeliver}
      dead-letter: {queue: DLQ, expired: true, non-persistent: auto,
        discard: false}
      expiry: {default: 24h, max: 48h}
      limits: {messages: 1000000, bytes: 10GiB, message-size: 1MiB, wait: auto}
      alarm: {messages: 10000, oldest: 5m, no-consumer: true}
      prefetch: 100
      ignore-priority: false
    - match: /queue/sessions.>
      dead-letter: {queue: "DLQ.{name}", expiry: 24h}
      inactive-timeout: 10m
    - match: /topic/prices.>
      slow-subscriber: {action: block, messages: 10000, timeout: 30s}
      offline-timeout: 72h
  declare: [/queue/orders.eu, /topic/prices.eu]

The first matching rule applies. A rule that earlier rules cover produces a
warning. Give all nodes the same rules. An alarm appears in baton status, the
console and the metrics while a queue exceeds its depth or age threshold, or has
messages but no consumer. The queues and topics under "declare" exist from the
start.

The default slow-subscriber action, "disconnect-slowest", closes the connection of
the slowest non-durable subscriber when the share "topics" of --memory is full.
The other actions apply when a backlog reaches the "messages" limit (default 10000,
0 means no limit) or its part of that share. "drop-oldest" drops the oldest
messages. "disconnect" closes the subscriber's connection. "block" makes producers
wait. A blocked send fails after "timeout" (default 0, which means no limit).
A rule that sets only "messages" selects "disconnect" instead of the default.

For applications that were written for ActiveMQ, set:

  like: activemq

This changes the default policies. Dead letters go to ActiveMQ.DLQ. A NACK
dead-letters a message at once, but a consumer disconnection never does. Queues ignore
priorities, and a slow topic subscriber blocks producers. A STOMP message is
dead-lettered only if it has persistent:true. The setting also raises
several limits, and transactions have no timeout. A limit that you set keeps its
value. baton config check shows the effective limits.

The file can also set routes, which provide virtual topics and composite queues.
Run "baton help routes" for details.

--memory is the memory of the whole process. It defaults to that of the container
or host, and the defaults of several limits follow it. The node also rejects
clients while fewer than 256 file descriptors are free (ulimit -n).`

type nodeSettings struct {
	cfg                           node.Config
	log                           logFlags
	limits                        limitFlags
	zk                            cli.Target
	replTokenFile, adminTokenFile string
	drillFile                     string
	parentFD                      int
}

// RunCommand returns the command "node run".
func RunCommand() *cobra.Command {
	s := nodeSettings{cfg: node.Config{Log: &events.Lines{}}}
	c := &cobra.Command{
		Use:         "run",
		Annotations: map[string]string{cli.Endless: ""},
		Short:       "Run a broker node",
		Long:        nodeLong,
		Example: "  baton node run --config /etc/baton/baton.yaml\n" +
			"  baton node run --id n1 --data-dir data/n1 --zk 127.0.0.1:2181 --replicas 1",
		RunE: func(cmd *cobra.Command, _ []string) error {
			cli.IgnoreSIGPIPE()
			logger, logOutput, err := s.log.newLogger(cmd.ErrOrStderr(), s.cfg.Log)
			if err != nil {
				return err
			}
			defer logOutput.Close()
			cfg, err := s.config()
			if err != nil {
				return err
			}
			cfg.LogLinesDropped = logOutput.Dropped
			cfg.Logger = logger.With("node", cfg.ID)
			cfg.Flags = flagValues(cmd.Flags())
			cfg.File = reloadableFile(cmd.Context(), cmd.Flags(), cfg.Logger)
			ctx, err := withParent(cmd.Context(), s.parentFD)
			if err != nil {
				return err
			}

			limitHeap(cfg.Limits)
			cfg.FS = selectFileSystem(ctx, cfg, s.drillFile)
			return runProcess(ctx, cfg, logOutput)
		},
	}
	s.addFlags(c)
	return c
}

// selectFileSystem returns the file system for the node's data directory. If drillFile is not empty, the
// file system injects the faults that this file describes.
func selectFileSystem(ctx context.Context, cfg node.Config, drillFile string) vfs.FS {
	var files vfs.FS = vfs.OS{}
	if cluster.IsTemporary(cfg.DataDir) {
		files = vfs.TemporaryOS{}
	}
	if drillFile != "" {
		return diskfault.Start(ctx, files, drillFile, cfg.Logger)
	}
	return files
}

// logCronTimeZone logs a notice if cron schedules default to UTC although the host uses another time zone.
func logCronTimeZone(cfg node.Config) {
	zone, offset := time.Now().Zone()
	localIsUTC := offset == 0
	if !localIsUTC && cfg.CronTimeZone == "" {
		cfg.Logger.Info("cron schedules use UTC, not the local time zone; set --cron-time-zone to change this", "local", zone)
	}
}

// configWithoutSecrets returns the node's configuration. It reads no secret file.
func (s *nodeSettings) configWithoutSecrets() node.Config {
	s.limits.applyDefaults(s.cfg.Like, memoryLimit("/"))
	cfg := s.cfg
	cfg.ZK = s.zk.Servers
	cfg.ZKPath = s.zk.Path
	cfg.ZKTLS = s.zk.ZKTLSDir
	cfg.Version = cli.Version()
	return cfg
}

// config returns the node's configuration, with the secrets read from their files.
func (s *nodeSettings) config() (cfg node.Config, err error) {
	cfg = s.configWithoutSecrets()
	cfg.Token, err = cli.ReadSecret("repl-token-file", s.replTokenFile)
	if err != nil {
		return cfg, err
	}
	cfg.AdminToken, err = cli.ReadSecret("admin-token-file", s.adminTokenFile)
	if err != nil {
		return cfg, err
	}
	cfg.ReadZKPassword = func() (string, error) { return cli.ReadSecret("zk-password-file", s.zk.ZKPasswordFile) }
	cfg.ZKPassword, err = cfg.ReadZKPassword()
	return cfg, err
}

// flagValues returns the value of each documented flag. No flag holds a secret, because secrets are
// passed as files.
func flagValues(fs *pflag.FlagSet) map[string]string {
	values := map[string]string{}
	fs.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && f.Name != "help" {
			values[f.Name] = f.Value.String()
		}
	})
	return values
}

// runProcess runs a node, and replaces this process if an operator restarts or kills the node.
func runProcess(ctx context.Context, cfg node.Config, log *logWriter) error {
	flags, canRestart := ctx.Value(nodeFlagsKey{}).([]string)
	proc := newProcess(cfg, flags)
	if canRestart {
		cfg.Process = proc
	}
	ended := make(chan error, 1)
	go func() { ended <- runNode(ctx, cfg) }()
	var startDelay time.Duration
	select {
	case startDelay = <-proc.killed:
	case err := <-ended:
		if !errors.Is(err, node.ErrRestart) {
			return err
		}
	}
	log.Close()
	return proc.replace(ctx, startDelay)
}

// runNode runs a node until ctx ends or it fails.
// It first waits for the delay of a preceding kill. It reloads the node on SIGHUP, and notifies systemd.
// An invalid configuration has the exit code [cli.ExitUsage].
func runNode(ctx context.Context, cfg node.Config) error {
	var running atomic.Pointer[node.Node]
	cli.OnHangup(ctx, func() {
		if n := running.Load(); n != nil { // a node that does not exist yet needs no reload
			cfg.Logger.Info("SIGHUP received, reloading certificates, users and limits")
			n.Reload()
		}
	})
	if err := awaitStartDelay(ctx, cfg.Logger); err != nil {
		return cli.Exit(cli.ExitUsage, err)
	}

	err := node.WaitForNames(ctx, cfg)
	if ctx.Err() != nil {
		cfg.Logger.Info("node stopped during startup")
		return nil
	}
	if err != nil {
		return startupError(err)
	}
	_ = extendSystemdTimeout(maxStartTime) // the notice of readiness reports an unusable socket
	n, err := node.New(cfg)
	if err != nil {
		return startupError(err)
	}
	running.Store(n)
	err = n.Open(ctx)
	if errors.Is(err, node.ErrStopped) {
		cfg.Logger.Info("node stopped during startup")
		return nil
	}
	if err != nil {
		return startupError(err)
	}
	logCronTimeZone(cfg)

	if err := notifySystemd("READY=1"); err != nil {
		cfg.Logger.Warn("cannot notify the service manager", "error", err)
	}
	context.AfterFunc(ctx, func() { _ = notifySystemd("STOPPING=1") }) // systemd does not depend on this notice, so errors are ignored
	return startupError(n.Run(ctx))
}

// startupError gives a configuration error the exit code [cli.ExitUsage]. It returns other errors unchanged.
func startupError(err error) error {
	if errors.Is(err, node.ErrConfig) {
		return cli.Exit(cli.ExitUsage, err)
	}
	return err
}

// awaitStartDelay waits for the delay that a preceding "node kill" has requested, or until ctx ends.
func awaitStartDelay(ctx context.Context, logger *slog.Logger) error {
	delay, err := takeStartDelay()
	if err != nil {
		return err
	}
	if delay > 0 {
		logger.Info("waiting before the start because the node was killed for a drill", "delay", delay)
		sleep.For(ctx, delay)
	}
	return nil
}
