package consolecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/demo/cluster"
	"baton/demo/fault"
	"baton/demo/lesson/runner"
	"baton/demo/load"
	"baton/store/bytesize"
	"baton/tui/data"
	"baton/tui/local"
	"baton/tui/serve"
	"baton/tui/workshop"
	"baton/zkclient/devserver"
)

// Resource budget of a workshop seat, which is one participant's cluster and console.
const (
	seatMemory = 150 << 20 // bytes per seat, mostly for the nodes
	nodeMemory = 32 << 20  // GOMEMLIMIT of each node, in bytes
	seatCPU    = 0.1       // CPU cores used by an idle seat
	maxSeats   = 50
)

const (
	// seatElectionTimeout is long, so that a busy machine does not cause failovers.
	seatElectionTimeout = 3 * time.Second
	// seatStartTimeout limits the time for starting the nodes of a seat.
	seatStartTimeout = 2 * time.Minute
)

type workshopFlags struct {
	seats   int
	rate    float64
	memory  int64
	serve   serveFlags
	console consoleFlags
}

// WorkshopCommand returns the command "workshop".
func WorkshopCommand() *cobra.Command {
	f := workshopFlags{}
	c := &cobra.Command{
		Use:   "workshop",
		Short: "Give each SSH participant a cluster and a console",
		Long: `Listen for SSH connections. Each participant gets a three-node cluster on this
machine, with a workload and a console that can inject faults and run lessons.
Participants who reconnect under the same name keep their cluster. They do not
get a shell.

On a terminal, you see all seats in one table and can inject a fault into all of
them. The clusters share one embedded ZooKeeper. The command checks that the
machine has enough memory and CPUs before it starts.`,
		Example: "  baton workshop --seats 10\n" +
			"  baton workshop --seats 20 --serve 0.0.0.0:2222 --serve-keys participants.pub",
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	fl := c.Flags()
	fl.IntVar(&f.seats, "seats", 10, "maximum number of participants")
	fl.Var(bytesize.Flag(&f.memory, 0), "memory", "memory for all seats; 0 means three quarters of the free memory")
	fl.Float64Var(&f.rate, "rate", 10, "messages per second in each cluster")
	fl.StringVar(&f.serve.listen, "serve", "127.0.0.1:2222", "SSH `address`")
	fl.StringVar(&f.serve.keys, "serve-keys", "", "authorized_keys `file` of the participants; required unless the address is loopback")
	f.console.addFlags(c)
	return cli.IgnoreClusterEnv(c)
}

// checkBudget returns a summary of the required and available memory and CPUs, or a usage error if
// the seats do not fit.
func (f *workshopFlags) checkBudget(free int64, cpus int) (string, error) {
	if f.seats < 1 || f.seats > maxSeats {
		return "", cli.UsageError("--seats is %d: it must be between 1 and %d", f.seats, maxSeats)
	}
	need, limit, of := int64(f.seats)*seatMemory, f.memory, "--memory"
	if limit == 0 {
		limit, of = free/4*3, "three quarters of the free memory"
	}
	if limit > 0 && need > limit {
		return "", cli.UsageError("%d seats need %s of memory, but %s is %s: use at most --seats %d", f.seats, mebibytes(need), of, mebibytes(limit), limit/seatMemory)
	}
	if busy := float64(f.seats) * seatCPU; busy > float64(cpus) {
		return "", cli.UsageError("%d seats use %.1f CPUs when idle, but this machine has %d: use at most --seats %d",
			f.seats, busy, cpus, int(float64(cpus)/seatCPU))
	}
	have := "of " + mebibytes(limit)
	if limit == 0 {
		have = "(free memory unknown)"
	}
	return fmt.Sprintf("%d seats: up to %s %s, %.1f of %d CPUs", f.seats, mebibytes(need), have, float64(f.seats)*seatCPU, cpus), nil
}

func mebibytes(n int64) string { return fmt.Sprintf("%d MiB", n>>20) }

// freeMemory returns MemAvailable from /proc/meminfo in bytes, or 0 if it is unknown.
func freeMemory() int64 {
	b, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(b)) {
		if f := strings.Fields(line); len(f) > 1 && f[0] == "MemAvailable:" {
			kib, _ := strconv.ParseInt(f[1], 10, 64)
			return kib << 10
		}
	}
	return 0
}

func (f *workshopFlags) run(cmd *cobra.Command) error {
	budget, err := f.checkBudget(freeMemory(), runtime.GOMAXPROCS(0))
	if err != nil {
		return err
	}
	theme, err := f.console.theme()
	if err != nil {
		return err
	}
	cli.IgnoreSIGPIPE() // SIGPIPE would kill this process and therefore its nodes
	zk, err := devserver.Start(devserver.Config{Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return cli.LaunchFailure(err)
	}
	defer zk.Close()
	room := workshop.NewRoom(f.seats, func(ctx context.Context, seat int) (*workshop.Cluster, error) {
		return f.openCluster(ctx, f.seatConfig(seat, zk.Addr()))
	})
	s, err := f.serve.startServer(serve.Config{OpenConsole: room.Join, ViewersMax: 3 * f.seats})
	if err != nil {
		return err
	}
	out, at := cmd.OutOrStdout(), s.SSHInfo()
	fmt.Fprintf(out, "%s\n%s\nhost key %s\n", budget, at.Command, at.Fingerprint)
	if cli.IsTerminal(os.Stdout) && cli.IsTerminal(os.Stdin) {
		err = workshop.Run(cmd.Context(), workshop.Config{Seats: room.Seats, InjectFault: room.InjectFault, SSHInfo: s.SSHInfo, Budget: budget, Theme: theme})
	} else {
		<-cmd.Context().Done()
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "stopping all clusters")
	err = errors.Join(err, s.Close(), room.Close())
	printSeatSummaries(out, room.Seats())
	return consoleError(err)
}

func printSeatSummaries(w io.Writer, seats []workshop.Seat) {
	for _, s := range seats {
		if s.Snapshot != nil {
			fmt.Fprintf(w, "seat %d  %s: %d failovers, epoch %d, lost %d\n", s.Number, s.Login, len(s.Snapshot.Failovers), s.Snapshot.Epoch, s.Snapshot.Ledger.Lost)
		}
	}
}

// seatConfig returns the cluster configuration of a seat. The nodes use little memory, and their
// long timeouts tolerate a busy machine. A killed leader is still detected immediately.
func (f *workshopFlags) seatConfig(number int, zk string) cluster.Config {
	return cluster.Config{
		ZooKeeper: []string{zk}, ZKPath: "/workshop/seat-" + strconv.Itoa(number), NextPorts: true,
		Env:             []string{"GOMEMLIMIT=" + strconv.Itoa(nodeMemory), "GOGC=50", "GOMAXPROCS=2"},
		ElectionTimeout: seatElectionTimeout, ZKSessionTimeout: 5 * seatElectionTimeout, ClientProxies: true, Policies: fault.SmallPolicy,
		NodeArgs:     []string{"--segment-size", strconv.Itoa(4 << 20), "--retain-bytes", strconv.Itoa(16 << 20)},
		StartTimeout: seatStartTimeout,
	}
}

// openCluster prepares the cluster of a seat, with its data source, lessons and control server.
func (f *workshopFlags) openCluster(ctx context.Context, cfg cluster.Config) (*workshop.Cluster, error) {
	c, err := cluster.Open(cfg)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	logger := slog.New(slog.DiscardHandler)
	traffic := load.Config{Rate: f.rate, Producers: 2, Consumers: 2, Queues: []string{"orders", "payments"}}
	course := runner.NewCourse(ctx, runner.CourseConfig{Running: c, Cluster: cfg, Load: traffic})
	src, closeTree, err := localSource(ctx, c, local.NewCluster(c, demoCLISettings(c)), course.View, logger)
	if err != nil {
		cancel()
		return nil, errors.Join(err, c.Close())
	}
	stopControl := serveControl(c, src, logger, func(err error) { src.AddEvent(data.KindConsole, "", "warning: "+err.Error()) })
	return &workshop.Cluster{
		Source: src, Course: course, CLI: demoCLISettings(c), BasePort: c.BasePort(),
		Start: func() error {
			if err := c.Run(ctx); err != nil {
				return err
			}
			_, err := c.StartLoad(traffic)
			return err
		},
		Close: func() error {
			stopControl()
			cancel()
			closeTree()
			return c.Close()
		},
	}, nil
}
