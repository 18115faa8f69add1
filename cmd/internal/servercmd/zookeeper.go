package servercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/demo/cluster"
	"baton/demo/ensemble"
	"baton/zkclient/devserver"
)

// ZooKeeperCommand returns the command "dev zookeeper".
func ZooKeeperCommand() *cobra.Command {
	var listen, dir string
	var parentFD, servers int
	var tick time.Duration
	var log logFlags
	c := &cobra.Command{
		Use:         "zookeeper",
		Annotations: map[string]string{cli.Endless: ""},
		Short:       "Run a ZooKeeper server for development",
		Long: `Run the embedded ZooKeeper-compatible server. It is a single point of failure for
elections, so use it only for development and demos. In production, run three
ZooKeeper servers.

--ensemble runs real ZooKeeper servers on this machine instead, from Debian's
packages. The first server uses the --listen port, and each further server adds 10
to the port. Real servers support
features that the embedded one lacks, such as container nodes, TTLs, persistent
watches and quotas.`,
		Example: "  baton dev zookeeper\n" +
			"  baton dev zookeeper --ensemble 3 --data-dir zk-data",
		RunE: func(cmd *cobra.Command, _ []string) error {
			cli.IgnoreSIGPIPE()
			logger, logOutput, err := log.newLogger(cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			defer logOutput.Close()
			tickWithEnsemble := servers > 0 && cmd.Flags().Changed("tick-time")
			if tick < 5*time.Millisecond || tickWithEnsemble {
				return cli.UsageError("--tick-time is %v: it must be at least 5ms, and cannot be used with --ensemble", tick)
			}
			ctx, err := withParent(cmd.Context(), parentFD)
			if err != nil {
				return err
			}
			if servers > 0 {
				return runEnsemble(ctx, cmd.OutOrStdout(), servers, listen, dir, logger)
			}
			return runEmbedded(ctx, cmd.OutOrStdout(), devserver.Config{
				Listen:   listen,
				DataDir:  dir,
				NoSync:   cluster.IsTemporary(dir),
				TickTime: tick,
				Logger:   logger,
			})
		},
	}
	c.Flags().StringVar(&listen, "listen", "127.0.0.1:2181", "`address` for clients")
	c.Flags().StringVar(&dir, "data-dir", "", "`directory` that stores the znodes and sessions (default: memory only)")
	c.Flags().DurationVar(&tick, "tick-time", 2*time.Second,
		"ZooKeeper's tickTime; session timeouts are limited to 2 to 20 ticks")
	c.Flags().IntVar(&servers, "ensemble", 0,
		"number of real ZooKeeper servers to run instead of the embedded one: 1, 3, 5 or 7")
	addParentFlag(c, &parentFD)
	log.addFlags(c)
	return c
}

// runEmbedded runs the embedded ZooKeeper server until ctx ends or the server fails.
func runEmbedded(ctx context.Context, out io.Writer, cfg devserver.Config) error {
	s, err := devserver.Start(cfg)
	if err != nil {
		return err
	}
	defer s.Close()
	fmt.Fprintln(out, "listening on", s.Addr())
	select {
	case <-ctx.Done():
	case <-s.Done():
	}
	if err := s.Err(); err != nil {
		return err
	}
	return s.Close()
}

// runEnsemble runs real ZooKeeper servers until ctx ends.
func runEnsemble(ctx context.Context, out io.Writer, servers int, listen, dir string, logger *slog.Logger) error {
	cfg, err := ensembleConfig(servers, listen, dir, logger)
	if err != nil {
		return err
	}
	zk, err := ensemble.Open(cfg)
	if errors.Is(err, ensemble.ErrConfig) {
		return cli.Exit(cli.ExitUsage, err)
	}
	if err != nil {
		return err
	}

	err = startEnsemble(ctx, zk)
	if err != nil && ctx.Err() != nil {
		return zk.Close() // an interruption during startup is not an error
	}
	if err != nil {
		return errors.Join(err, zk.Close())
	}
	fmt.Fprintln(out, "listening on", strings.Join(zk.Addresses(), ","))
	<-ctx.Done()
	return zk.Close()
}

// startEnsemble starts the servers and waits until they are ready.
func startEnsemble(ctx context.Context, zk *ensemble.Ensemble) error {
	if err := zk.Start(); err != nil {
		return err
	}
	return zk.WaitReady(ctx)
}

// ensembleConfig converts the flags of "dev zookeeper --ensemble". Errors are usage errors.
func ensembleConfig(servers int, listen, dir string, logger *slog.Logger) (ensemble.Config, error) {
	host, port, err := net.SplitHostPort(listen)
	basePort, portErr := strconv.Atoi(port)
	if err != nil || portErr != nil || host != "127.0.0.1" {
		return ensemble.Config{}, cli.UsageError("--listen is %q: --ensemble requires the form 127.0.0.1:port", listen)
	}
	if dir == "" {
		return ensemble.Config{}, cli.UsageError("--ensemble needs --data-dir")
	}
	absDir, err := filepath.Abs(dir)
	if err != nil {
		return ensemble.Config{}, cli.UsageError("--data-dir: %w", err)
	}
	return ensemble.Config{Servers: servers, Dir: absDir, BasePort: basePort, Logger: logger}, nil
}
