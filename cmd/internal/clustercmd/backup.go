package clustercmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node"
	"baton/store"
	"baton/store/durable"
	"baton/store/snapshot"
)

func BackupCommand() *cobra.Command {
	var o cli.OperatorFlags
	c := &cobra.Command{
		Use:   "backup FILE",
		Short: "Copy everything that a cluster stores into one file, while it works",
		Long: `Writes all queues with their messages, subscriptions and schedules into one file, from the leader. Whatever was
acknowledged to its producer before this begins is in it. Each byte is verified on its way; if anything fails there is no FILE.
restore makes a new cluster of it. It has all messages as they are: keep it where others cannot read it.`,
		Example: "  baton backup monday.baton\n  baton restore --check monday.baton",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := os.Lstat(args[0]); !errors.Is(err, fs.ErrNotExist) {
				return cli.UsageError("%s is there already: name a new file", args[0])
			}
			admin, err := o.Leader(cmd.Context())
			if err != nil {
				return err
			}
			from, err := admin.Backup(cmd.Context())
			if err != nil {
				return err
			}
			defer from.Close()
			if err := writeBackup(cmd.OutOrStdout(), args[0], from); err != nil {
				return fmt.Errorf("back up to %s: %w", args[0], err)
			}
			return nil
		},
	}
	o.AddFlags(c)
	return c
}

// writeBackup verifies a backup while it writes it. The file appears only when it
// is complete.
func writeBackup(out io.Writer, name string, from io.Reader) error {
	var m snapshot.Manifest
	err := durable.Write(name, func(f *os.File) (err error) {
		w := bufio.NewWriterSize(f, 1<<20)
		if m, err = verify(io.TeeReader(from, w)); err != nil {
			return err
		}
		return w.Flush()
	})
	if err != nil {
		return err
	}
	describeBackup(out, name, m)
	return nil
}

func verify(from io.Reader) (m snapshot.Manifest, err error) {
	err = snapshot.ReadBackup(from, func(x snapshot.Manifest) (snapshot.ChunkWriter, error) {
		m = x
		return snapshot.NewVerifier(x), nil
	})
	return m, explainCut(err)
}

func explainCut(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("it ends before it is whole: the leader has stopped sending, or the file was cut")
	}
	return err
}

func checkBackup(out io.Writer, name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	m, err := verify(bufio.NewReaderSize(f, 1<<20))
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	describeBackup(out, name, m)
	return nil
}

func describeBackup(out io.Writer, name string, m snapshot.Manifest) {
	fmt.Fprintf(out, "%s is whole: cluster %s up to position %d of epoch %d, %d bytes of log\n", name, m.ClusterID, m.End, m.Epoch, m.End-m.Start)
}

func RestoreCommand() *cobra.Command {
	var dir, id string
	var check bool
	c := &cobra.Command{
		Use:   "restore FILE",
		Short: "Make a new cluster of a backup",
		Long: `Creates the data directory of the first member of a new cluster from a backup, and prints the remaining steps:
start that node under an unused --zk-path, start the other nodes with empty data directories, and add them with
baton member add. The nodes may start in any order. If the empty nodes form a cluster first, that cluster adopts the
backup, unless clients have already stored something in it. Nodes of the old cluster cannot join the new one.`,
		Example: "  baton restore monday.baton --id n1 --data-dir /var/lib/baton",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if check {
				return checkBackup(cmd.OutOrStdout(), args[0])
			}
			if dir == "" {
				return cli.UsageError("say where the node is to keep its data: --data-dir")
			}
			if err := node.CheckID(id); err != nil {
				return cli.UsageError("%w", err)
			}
			f, err := os.Open(args[0])
			if err != nil {
				return err
			}
			defer f.Close()
			m, err := store.Restore(context.WithoutCancel(cmd.Context()), store.Config{Dir: dir}, id, bufio.NewReaderSize(f, 1<<20))
			if err != nil {
				return fmt.Errorf("restore %s: %w", args[0], explainCut(err))
			}
			fmt.Fprint(cmd.OutOrStdout(), restoreSteps(dir, id, m.ClusterID))
			return nil
		},
	}
	c.Flags().StringVar(&dir, "data-dir", "", "the node's data directory; must be empty, or not there")
	c.Flags().BoolVar(&check, "check", false, "only verify the backup")
	c.Flags().StringVar(&id, "id", "n1", "the node's id")
	return c
}

// restoreSteps returns the procedure that turns a restored node into a cluster of three.
func restoreSteps(dir, id, clusterID string) string {
	others := slices.DeleteFunc([]string{"n1", "n2", "n3"}, func(other string) bool { return other == id })[:2]
	where := fmt.Sprintf("--zk ZOOKEEPER --zk-path /%.15s", clusterID)
	return fmt.Sprintf(`Restored the backup to %[1]s. Node %[2]s is the only member of the new cluster %[3]s.
To run it with three members (replace ZOOKEEPER and EMPTY_DIR, and add your usual flags):
  1. Start the restored node under a --zk-path that no cluster uses:
       baton node run --id %[2]s --data-dir %[1]s %[4]s
  2. Start two nodes with empty data directories:
       baton node run --id %[5]s --data-dir EMPTY_DIR %[4]s
       baton node run --id %[6]s --data-dir EMPTY_DIR %[4]s
  3. Add them. Until then, messages are stored on %[2]s only:
       baton member add %[5]s %[6]s %[4]s
  4. Check that the cluster is healthy, and then connect the clients:
       baton status %[4]s
To run a single node instead, do only step 1, with --replicas 1.
`, dir, id, clusterID, where, others[0], others[1])
}
