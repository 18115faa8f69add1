package clustercmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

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
	err = snapshot.ReadBackup(from, func(x snapshot.Manifest) (snapshot.Taker, error) {
		m = x
		return snapshot.NewCheck(x), nil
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
		Long: `Creates the data directory of one node of a new cluster from a backup. Give all nodes a --zk-path that no cluster uses, and
give the other nodes empty data directories. They may start in any order, and they copy the data of the restored node. If
empty nodes form a cluster first, that cluster takes the backup over, unless clients have already stored something in it.
Nodes of the old cluster cannot join the new one.`,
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
			fmt.Fprintf(cmd.OutOrStdout(), "%s is the data of %s, which begins cluster %s\nstart it with --id %s, --data-dir %s and a --zk-path that no cluster uses\n", dir, id, m.ClusterID, id, dir)
			return nil
		},
	}
	c.Flags().StringVar(&dir, "data-dir", "", "the node's data directory; must be empty, or not there")
	c.Flags().BoolVar(&check, "check", false, "only verify the backup")
	c.Flags().StringVar(&id, "id", "n1", "the node's id")
	return c
}
